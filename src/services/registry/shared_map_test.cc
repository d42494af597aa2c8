#include "services/registry/shared_map.h"

#include <map>
#include <string>

#include <gtest/gtest.h>

#include "foundation/base/rng.h"

namespace witan::registry {
namespace {

using SharedNumbers = SharedMap<std::string, int>;
using NumberItems = std::vector<SharedNumbers::Item>;
static_assert(std::forward_iterator<SharedNumbers::Iterator>);

NumberItems rest_of_cursor(SharedNumbers::Cursor cursor) {
  NumberItems items;
  while (cursor.size() > 0) items.push_back(cursor.take());
  return items;
}

NumberItems model_items(const std::map<std::string, int>& model, const std::string& prefix) {
  return {model.lower_bound(prefix), model.lower_bound(prefix + '~')};
}

TEST(SharedMap, EqualsAStandardMapAndCursorsKeepTheirState) {
  Rng rng(1);
  SharedNumbers map;
  std::map<std::string, int> model;
  std::vector<std::pair<SharedNumbers::Cursor, NumberItems>> cursors;
  for (int step = 0; step < 40'000; ++step) {
    const std::string key = std::to_string(rng.below(2000));
    if (step / 10'000 % 2 == 0 && rng.below(4) != 0) {
      map.insert_or_assign(key, step);
      model[key] = step;
    } else {
      map.erase(key);
      model.erase(key);
    }
    ASSERT_EQ(map.size(), model.size());
    ASSERT_EQ(map.find(key) != map.end(), model.contains(key));
    const std::string prefix = key.substr(0, rng.below(3));
    if (rng.below(100) == 0) cursors.emplace_back(map.below(prefix), model_items(model, prefix));
  }
  for (const auto& [cursor, items] : cursors) EXPECT_EQ(rest_of_cursor(cursor), items);
  for (const auto& [key, value] : model) map.erase(key);
  EXPECT_TRUE(map.begin() == map.end());
}

TEST(SharedMap, CursorSkipsAPrefixOverManyChunks) {
  SharedNumbers map;
  for (int i = 0; i < 1000; ++i) map.insert_or_assign("a/b/" + std::to_string(i), i);
  map.insert_or_assign("a/c", 1);
  map.insert_or_assign("b", 2);
  SharedNumbers::Cursor cursor = map.below("a/");
  cursor.skip("a/b/");
  EXPECT_EQ(rest_of_cursor(cursor), (NumberItems{{"a/c", 1}}));
}

}  // namespace
}  // namespace witan::registry
