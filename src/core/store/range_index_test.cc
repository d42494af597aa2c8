#include "core/store/range_index.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "foundation/base/rng.h"

namespace witan::store {
namespace {

TEST(RangeIndexTest, FindsTheSameItemsAsALinearSearch) {
  Rng rng(6);
  for (int round = 0; round < 20; ++round) {
    RangeIndex index;
    std::vector<std::pair<KeyRange, uint32_t>> all;
    uint32_t last = 0;
    const auto key = [&] { return std::string(1 + rng.below(2), static_cast<char>('a' + rng.below(8))); };
    for (int i = 0; i < 600; ++i) {
      if (all.empty() || rng.chance(3, 5)) {
        KeyRange range{key(), rng.chance(1, 4) ? "" : key()};
        if (rng.chance(1, 3)) range = KeyRange::single(range.begin);
        index.insert(range, ++last);
        all.emplace_back(range, last);
      } else {
        const size_t at = rng.below(all.size());
        index.erase(all[at].first, all[at].second);
        all.erase(all.begin() + static_cast<std::ptrdiff_t>(at));
      }
      const std::string probe = key();
      std::vector<uint32_t> found;
      index.find(probe, found);
      std::vector<uint32_t> expected;
      for (const auto& [range, item] : all) {
        if (range.contains(probe)) expected.push_back(item);
      }
      std::ranges::sort(found);
      std::ranges::sort(expected);
      ASSERT_EQ(found, expected);
      ASSERT_EQ(index.size(), all.size());
    }
  }
}

}  // namespace
}  // namespace witan::store
