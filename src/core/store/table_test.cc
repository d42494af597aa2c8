#include "core/store/table.h"

#include <map>
#include <memory>

#include <gtest/gtest.h>

#include "foundation/base/rng.h"

namespace witan::store {
namespace {

using Numbers = Table<int, int>;

// Several Past objects exist at the same time, held at different moments, while rows are inserted, changed and erased.
TEST(Table, PastShowsTheRowsAtHold) {
  Rng rng(7);
  Numbers table;
  std::map<int, int> model;
  struct Reader {
    std::unique_ptr<Numbers::Past> past;
    std::map<int, int> expected;
  };
  std::vector<Reader> readers;
  for (int round = 0; round < 20'000; ++round) {
    const int key = static_cast<int>(rng.below(30));
    if (!model.contains(key)) {
      table.insert(key, round);
      model[key] = round;
    } else if (rng.chance(1, 2)) {
      *table.edit(key) = round;
      model[key] = round;
    } else {
      table.erase(key);
      model.erase(key);
    }
    if (rng.chance(1, 5)) {
      readers.push_back({std::make_unique<Numbers::Past>(table), model});
      readers.back().past->hold();
    }
    if (readers.size() > rng.below(12))
      readers.erase(readers.begin() + static_cast<int64_t>(rng.below(readers.size())));
    for (const Reader& reader : readers) {
      const int from = static_cast<int>(rng.below(30));
      const auto expected = reader.expected.find(from);
      const int* const found = reader.past->find(from);
      ASSERT_EQ(found != nullptr, expected != reader.expected.end());
      if (found != nullptr) {
        ASSERT_EQ(*found, expected->second);
      }
      std::map<int, int> rest;
      reader.past->visit_above(from, [&](int k, int row) { return rest.emplace(k, row).second; });
      ASSERT_EQ(rest, (std::map<int, int>(reader.expected.upper_bound(from), reader.expected.end())));
    }
  }
}

}  // namespace
}  // namespace witan::store
