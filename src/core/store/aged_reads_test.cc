// The cost of reads in a store with a long history, in visited keys (core S5).
#include <cstddef>
#include <cstdint>
#include <iterator>
#include <map>
#include <set>
#include <string>
#include <utility>

#include <fmt/format.h>
#include <gtest/gtest.h>

#include "core/store/testing/tester.h"
#include "foundation/base/rng.h"

namespace witan::store::aged_reads_test {
namespace {

constexpr KeyRangeView kFolder{.begin = "/d/", .end = "/d0"};

std::string ascending(uint64_t n) { return fmt::format("/d/{:06}", n); }
std::string scattered(uint64_t n) { return fmt::format("/d/{:016x}", n * 0x9e3779b97f4a7c15); }

template <class Reader>
size_t cost_of(Reader&& reader) {
  size_t left = SIZE_MAX;
  EXPECT_TRUE(reader.advance(left));
  return SIZE_MAX - left;
}

TEST(AgedReads, DeletedKeysCostNothing) {
  Tester t;
  for (uint64_t n = 0; n < 10'000; ++n) {
    t.put(scattered(n));
    if (n % 1000 != 0) t.remove(scattered(n));
  }
  const auto loaded = restore(snapshot_of(t.store));
  for (const Store* store : {&t.store, loaded->get()}) {
    EXPECT_EQ(cost_of(*store->start_range({.range = kFolder})), 10U);
    const Range owner{.range = kFolder, .limit = 1, .order = SortOrder::Ascend, .target = SortTarget::CreateRevision};
    EXPECT_LT(cost_of(*store->start_range(owner)), 30U);
    EXPECT_EQ(cost_of(store->start_txn({.compares = {{.range = kFolder, .number = 1}}})), 10U);
    ZnodeReads children;
    children.reads.push_back({.query = ZnodeQuery::Children, .path = "/d"});
    EXPECT_EQ(cost_of(store->start_znodes(children, {}, {})), 10 + ZnodeReader::kZnodeCost);
    EXPECT_TRUE(store->start_hash(Revision(0))->step(10));
  }
}

TEST(AgedReads, OldRevisionOfAQueueSkipsEarlierAndLaterItems) {
  Tester t;
  t.put("/z");
  for (uint64_t n = 0; n < 10'000; ++n) {
    t.put(ascending(n));
    if (n >= 5) t.remove(ascending(n - 5));
  }
  for (const bool count_only : {false, true}) {
    RangeReader reader =
        *t.store.start_range({.range = kFolder, .revision = Revision(10'001), .count_only = count_only});
    EXPECT_LT(cost_of(reader), 200U);
    EXPECT_EQ(reader.finish().count, 5);
  }
}

TEST(AgedReads, OldPageCostsItsOwnKeys) {
  constexpr int64_t kKeys = 10'000;
  Tester t;
  for (uint64_t n = 0; n < kKeys; ++n) t.put(ascending(n));
  const Revision listed = t.store.revision();
  const auto cost_of_page = [&](int64_t first) {
    const std::string begin = ascending(first - 1) + '\0';
    RangeReader reader = *t.store.start_range({.range = {begin, kFolder.end}, .limit = 100, .revision = listed});
    const size_t cost = cost_of(reader);
    EXPECT_EQ(reader.finish().count, kKeys - first);
    return cost;
  };
  for (uint64_t n = 0; n < kKeys; n += 4) t.put(ascending(n), "new");
  EXPECT_EQ(cost_of_page(100), 101U);
  for (uint64_t n = 0; n < kKeys; n += 4) t.remove(ascending(n));  // in every leaf
  for (int64_t first = 200; first < 5000; first += 100) EXPECT_EQ(cost_of_page(first), 101U);
  for (int64_t first = 5000; first < kKeys; first += 300)
    EXPECT_LT(cost_of_page(first), 400U) << "one of three members";
}

// The streams of random_test.cc have too few keys to reach all sources of RangeCount.
TEST(AgedReads, SlicedPagesAgreeWithCopiesOfTheKeys) {
  constexpr uint64_t kKeys = 4000;
  Rng rng(1);
  Tester t;
  std::set<std::string> keys;
  const auto toggle_a_key = [&] {
    const auto [key, is_new] = keys.insert(scattered(rng.below(kKeys)));
    is_new ? t.put(*key) : t.remove(*key);
    if (!is_new) keys.erase(key);
  };
  std::map<Revision, std::set<std::string>> copies;
  for (int round = 0; round < 1500; ++round) {
    if (round % 100 == 0) {
      for (int i = 0; i < 500; ++i) toggle_a_key();
      copies[t.store.revision()] = keys;
    }
    if (copies.size() > 4) {
      copies.erase(copies.begin());
      t.must(Compact{copies.begin()->first});
    }
    const auto& [at, copy] = *std::next(copies.begin(), static_cast<ptrdiff_t>(rng.below(copies.size())));
    const std::string begin = scattered(rng.below(kKeys));
    const KeyRangeView range{begin, rng.chance(1, 2) ? "" : "/d/c"};
    const Range page{.range = range, .limit = 20, .revision = at, .count_only = rng.chance(1, 4)};
    RangeReader reader = *t.store.start_range(page);
    while (!reader.step(1 + rng.below(30))) {
      toggle_a_key();
      t.store.compact_step(20);
    }
    const RangeResult result = reader.finish();
    int64_t count = 0;
    for (auto key = copy.lower_bound(begin); key != copy.end() && range.contains(*key); ++key, ++count) {
      if (page.count_only || count >= page.limit) continue;
      ASSERT_EQ(result.items.at(count).key.view(), *key);
    }
    ASSERT_EQ(result.count, count);
    ASSERT_EQ(result.more, !page.count_only && count > page.limit);
  }
}

TEST(AgedReads, TransactionCountsThePastWithoutItsOwnWrites) {
  Tester t;
  for (uint64_t n = 0; n < 3000; ++n) t.put(ascending(n));
  const Range present{.range = kFolder, .limit = 1};
  const Range past{.range = kFolder, .limit = 1, .revision = t.store.revision()};
  const Applied applied = t.apply(Txn{.success = {{DeleteRange{.range = {"/d/", "/d/001000"}}},
                                                  {present},
                                                  {past},
                                                  {DeleteRange{.range = {"/d/002000", "/d0"}}}}});
  const auto& results = std::get<TxnResult>(applied.reply.result).results;
  EXPECT_EQ(std::get<RangeResult>(results.at(1).what).count, 2000);
  EXPECT_EQ(std::get<RangeResult>(results.at(2).what).count, 3000);
  t.put("/d/later");
  EXPECT_EQ(t.store.range({.range = kFolder, .limit = 1, .revision = applied.reply.revision})->count, 1000);
}

}  // namespace
}  // namespace witan::store::aged_reads_test
