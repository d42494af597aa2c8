#include "core/store/child_cache.h"

#include <cstddef>
#include <cstdint>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include <fmt/format.h>
#include <gtest/gtest.h>

#include "core/store/testing/tester.h"
#include "foundation/base/rng.h"

namespace witan::store::child_cache_test {
namespace {

ZnodeReader start_list(const Store& store) {
  ZnodeReads reads;
  // The first read lets the list begin in a later slice.
  reads.reads = {{ZnodeQuery::Exists, "/d"}, {ZnodeQuery::Children, "/d"}};
  return store.start_znodes(std::move(reads), {}, {});
}

size_t cost_of_list(const Store& store, size_t children) {
  ZnodeReader reader = start_list(store);
  size_t left = SIZE_MAX;
  EXPECT_TRUE(reader.advance(left));
  EXPECT_EQ(reader.finish().items.at(1).names.size(), children);
  return SIZE_MAX - left;
}

std::string child(uint64_t n) { return fmt::format("/d/{:060}", n); }  // 128 in a block

// The model. `keys` are relative to the parent.
std::vector<std::string> children_of(const std::set<std::string>& keys) {
  std::vector<std::string> names;
  std::set<std::string> seen;
  for (const std::string& key : keys) {
    const auto [name, is_new] = seen.insert(key.substr(0, key.find('/')));
    if (is_new) names.push_back(*name);
  }
  return names;
}

// Long names give many segments. Names such as "x-1" lie between the explicit and the implied position of "x".
TEST(ChildCache, ConcurrentListsAgreeWithTheKeysAtTheirStart) {
  Rng rng(3);
  Tester t;
  std::set<std::string> keys;
  const auto toggle_a_key = [&] {
    std::string name = std::to_string(rng.below(60)) + std::string(500, 'n');
    if (rng.chance(2, 3)) name += fmt::format("-{}", rng.below(3));
    if (rng.chance(1, 2)) name += "/deep/er";
    const bool is_new = keys.insert(name).second;
    is_new ? t.put("/d/" + name) : t.remove("/d/" + name);
    if (!is_new) keys.erase(name);
  };
  std::vector<std::pair<ZnodeReader, std::vector<std::string>>> lists;
  for (int round = 0; round < 20'000; ++round) {
    if (round < 500 || rng.chance(1, round % 2000 < 1000 ? 2 : 20)) toggle_a_key();
    if (round % 1000 == 999) t.compact_all(t.store.revision().value);
    const bool starts = lists.size() < 3;
    if (starts) lists.emplace_back(start_list(t.store), children_of(keys));
    const auto list = starts ? lists.end() - 1 : lists.begin() + static_cast<ptrdiff_t>(rng.below(3));
    const bool is_complete = list->first.step(1 + rng.below(30));
    if (!is_complete) continue;
    ASSERT_TRUE(list->first.finish().items.at(1).names.strings() == list->second) << round;
    lists.erase(list);
  }
  EXPECT_GT(t.store.usage().child_cache_bytes, 0U);
}

TEST(ChildCache, ListWalksOnlyTheSegmentsWhoseChildrenChanged) {
  Tester t;
  for (uint64_t n = 0; n < 4000; ++n) t.put(child(n));
  const int64_t memory = t.store.usage().memory_bytes;
  const Digest digest = t.store.digest();
  EXPECT_GT(cost_of_list(t.store, 4000), 4000U);
  EXPECT_EQ(t.store.usage().memory_bytes, memory);
  EXPECT_EQ(t.store.digest(), digest);
  for (uint64_t n = 0; n < 4000; n += 10) {
    t.put(child(n), "new");
    t.put(child(n) + "/below");
  }
  EXPECT_LT(cost_of_list(t.store, 4000), 300U);
  t.put(child(7) + "x");
  EXPECT_LT(cost_of_list(t.store, 4001), 500U);
}

TEST(ChildCache, ZnodeThatChangesDuringEachListIsCached) {
  Tester t;
  uint64_t children = 0;
  while (children < 4000) t.put(child(children++));
  for (int i = 0; i < 2; ++i) {
    ZnodeReader reader = start_list(t.store);
    while (!reader.step(100)) t.put(child(children++));
  }
  EXPECT_LT(cost_of_list(t.store, children), 600U);
}

TEST(ChildCache, QueueLeavesNoSegmentsBehind) {
  Tester t;
  for (uint64_t n = 0; n < 10'000; ++n) {
    t.put(child(n));
    if (n < 300) continue;
    t.remove(child(n - 300));
    if (n % 50 == 0) cost_of_list(t.store, 300);
  }
  cost_of_list(t.store, 300);
  EXPECT_LT(cost_of_list(t.store, 300), 60U);
  EXPECT_LT(t.store.usage().child_cache_bytes, 22'000U);
}

TEST(ChildCache, LimitEvictsTheLeastRecentlyListedZnode) {
  constexpr size_t kLimit = 20'000;
  const Revision now(5);
  ChildCache cache(kLimit);
  const auto list = [&](const char* prefix, size_t bytes) {
    cache.open(prefix, now);
    cache.offer(prefix, {prefix, "", now, {Blob(std::string(bytes, 'n')), 1}});
    EXPECT_LE(cache.memory_bytes(), kLimit);
  };
  const auto has = [&](const char* prefix) { return cache.find(prefix, prefix, now).names.has_value(); };
  for (const char* prefix : {"/a/", "/b/", "/a/", "/c/"}) list(prefix, 8000);
  EXPECT_TRUE(has("/a/"));
  EXPECT_FALSE(has("/b/"));
  EXPECT_TRUE(has("/c/"));
  list("/huge/", kLimit);
  EXPECT_FALSE(has("/huge/"));
}

}  // namespace
}  // namespace witan::store::child_cache_test
