#include "client/connection/table.h"

#include <gtest/gtest.h>
#include <malloc.h>

#include <iterator>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "client/connection/slices.h"
#include "foundation/base/rng.h"

namespace witan::client {
namespace {

using TableModel = std::map<std::string, std::string>;  // the values by key

Item make_item(const std::string& key, const std::string& value, Revision revision = 1) {
  return Item(KeyValue{
      .key = key, .create_revision = 1, .mod_revision = revision, .version = revision, .value = value, .lease = 0});
}

TableModel contents(const Table& table, std::string_view key, std::string_view range_end) {
  TableModel found;
  std::string last;
  for (const Item& item : table.list(key, range_end)) {
    EXPECT_LT(last, item.key());
    last = item.key();
    found.emplace(item.key(), item.value());
  }
  return found;
}

const std::string kAllKeys(1, '\0');

TEST(TableTest, ItemHasAllNumbersAndBytes) {
  const Item item(KeyValue{
      .key = "key", .create_revision = 2, .mod_revision = 7, .version = 3, .value = std::string("v\0", 2), .lease = 9});
  EXPECT_EQ(item.key(), "key");
  EXPECT_EQ(item.value(), std::string_view("v\0", 2));
  EXPECT_EQ(item.create_revision(), 2);
  EXPECT_EQ(item.mod_revision(), 7);
  EXPECT_EQ(item.version(), 3);
  EXPECT_NE(make_item("a", "bc"), make_item("ab", "c"));
}

TEST(TableTest, BehavesLikeAMapAndLeavesCopiesUnchanged) {
  Rng rng(1);
  const auto random_key = [&] { return std::to_string(rng.below(3000)); };
  Table table;
  TableModel model;
  std::vector<std::pair<Table, TableModel>> copies;
  for (int i = 0; i < 30000; ++i) {
    const std::string key = random_key();
    // Grows first, and then shrinks until it is empty.
    if (rng.chance(i < 10000 ? 1 : 9, 10)) {
      table.erase(key);
      model.erase(key);
    } else {
      table.put(make_item(key, std::to_string(i)));
      model[key] = std::to_string(i);
    }
    if (i % 3000 == 0) copies.emplace_back(table, model);
  }
  while (!model.empty()) {
    table.erase(model.begin()->first);
    model.erase(model.begin());
  }
  copies.emplace_back(table, model);
  for (const auto& [copy, expected] : copies) {
    EXPECT_EQ(contents(copy, kAllKeys, kAllKeys), expected);
    for (int i = 0; i < 100; ++i) {
      const std::string first = random_key();
      const std::string end = random_key();
      const auto from = expected.lower_bound(first);
      EXPECT_EQ(contents(copy, first, kAllKeys), TableModel(from, expected.end()));
      if (first < end) {
        EXPECT_EQ(contents(copy, first, end), TableModel(from, expected.lower_bound(end)));
      }
      const auto below = static_cast<size_t>(std::distance(expected.begin(), from));
      ASSERT_EQ(copy.count_below(first), below);
      EXPECT_TRUE(from == expected.end() ? copy.size() == below : copy.at(below).key() == from->first);
      const Item* found = copy.find(first);
      ASSERT_EQ(found != nullptr, expected.contains(first));
      if (found != nullptr) {
        EXPECT_EQ(found->value(), expected.at(first));
      }
      EXPECT_EQ(contents(copy, first, "").size(), expected.count(first));
    }
  }
}

TEST(TableTest, DifferenceLeadsFromOneStateToTheOther) {
  const Item same = make_item("b", "1");
  const std::vector<Item> before = {make_item("a", "1"), same, make_item("c", "1"), make_item("e", "1")};
  const std::vector<Item> after = {same, make_item("c", "2", 2), make_item("d", "1", 3)};
  const std::vector<TableChange> changes = difference(before, after, 9);
  ASSERT_EQ(changes.size(), 4);
  const Item erased(KeyValue{.key = "a", .mod_revision = 9});
  EXPECT_EQ(changes[0], (TableChange{erased, true}));
  EXPECT_EQ(changes[1], (TableChange{after[1], false}));
  EXPECT_EQ(changes[2], (TableChange{after[2], false}));
  EXPECT_EQ(changes[3].item.key(), "e");
  EXPECT_TRUE(changes[3].deleted);
  EXPECT_TRUE(difference(after, after, 9).empty());
}

TEST(TableTest, DifferenceInSlicesEqualsTheWholeDifference) {
  Rng rng(1);
  const auto random_items = [&](uint64_t share) {
    std::vector<Item> items;
    for (int i = 10'000; i < 15'000; ++i) {
      if (rng.chance(share, 10)) items.push_back(make_item(std::to_string(i), std::to_string(rng.below(2))));
    }
    return items;
  };
  for (const uint64_t old_share : {0, 1, 9, 10}) {
    for (const uint64_t new_share : {0, 1, 9, 10}) {
      const std::vector<Item> before = random_items(old_share);
      const std::vector<Item> after = random_items(new_share);
      TableDifference slices(Table::from_sorted(before), Table::from_sorted(after), 9);
      std::vector<TableChange> changes;
      for (size_t known = 0; !slices.next(changes); known = changes.size()) {
        EXPECT_LE(changes.size() - known, 2 * kSliceKeys);
      }
      EXPECT_TRUE(changes == difference(before, after, 9));
    }
  }
}

// A cache of 100,000 keys must take at most 48 MB, of which the keys and values are 32 MB.
TEST(TableTest, TakesLittleMoreMemoryThanKeysAndValues) {
  constexpr size_t kKeys = 100'000;
  const size_t before = mallinfo2().uordblks;
  Table table;
  {
    std::vector<Item> items;
    for (size_t i = 0; i < kKeys; ++i) {
      std::string key = std::to_string(kKeys + i);
      key.resize(64, 'k');
      items.push_back(make_item(key, std::string(256, 'v')));
    }
    table = Table::from_sorted(items);
  }
  // Nothing is counted under AddressSanitizer, which has an allocator of its own.
  const size_t used = mallinfo2().uordblks - before;
  EXPECT_LE(used / kKeys, 64 + 256 + 100);
  EXPECT_EQ(table.list(kAllKeys, kAllKeys).size(), kKeys);
}

}  // namespace
}  // namespace witan::client
