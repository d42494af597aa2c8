#include "core/serving/change_interest.h"

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include <fmt/format.h>
#include <gtest/gtest.h>

#include "core/node/testing/fake_client.h"
#include "core/store/types.h"
#include "foundation/base/rng.h"

namespace witan::api {
namespace {

struct ChangeInterestTest : ::testing::Test {
  void watch(const store::KeyRange& range) { interest.on_watcher(watched.emplace_back(range)); }
  void renew() {
    interest.on_changes({.batches = ChangeInterest::kBatchesUntilRenewal + watched.size(), .watchers = watched.size()});
  }

  node::testing::TestLoop loop;
  node::testing::FakeClient client{loop};
  std::vector<store::KeyRange> watched;
  ChangeInterest interest{client, [this](ChangeInterest::Visit& visit) {
                            for (const store::KeyRange& range : watched) visit(range);
                          }};
};

TEST_F(ChangeInterestTest, RangeOfAnEndedWatcherIsDroppedLater) {  // core F6
  watch({"/pods/", "/pods0"});
  watch(store::KeyRange::single("/lock"));
  EXPECT_FALSE(client.wakes_for("/nodes/1"));
  watched.pop_back();
  interest.on_changes({.batches = 1, .watchers = 1});
  EXPECT_TRUE(client.wakes_for("/lock"));
  renew();
  EXPECT_FALSE(client.wakes_for("/lock"));
  EXPECT_TRUE(client.wakes_for("/pods/1"));
}

TEST_F(ChangeInterestTest, ManyRangesBecomeTheirCommonPrefix) {
  for (size_t n = 0; n < ChangeInterest::kMaxRanges; ++n) watch(store::KeyRange::single(fmt::format("/nodes/{}", n)));
  EXPECT_FALSE(client.wakes_for("/nodes/other"));
  watch({"/nodes/x", "/nodes0"});
  EXPECT_TRUE(client.wakes_for("/nodes/other"));
  EXPECT_FALSE(client.wakes_for("/nodes"));
}

TEST_F(ChangeInterestTest, EveryWatchedKeyWakesTheLoop) {
  Rng rng(3);
  const std::string letters("\0\1\x7f\x80\xfe\xff", 6);
  const auto extend = [&](std::string key) {
    for (uint64_t n = rng.below(4); n > 0; --n) key += letters[rng.below(letters.size())];
    return key;
  };
  for (size_t round = 0; round < 60; ++round) {
    watched.clear();
    renew();
    const std::string root(round % 2 * (ChangeInterest::kMaxKeyBytes - 2), 'r');
    const std::string busy = extend(root);
    for (size_t n = rng.below(600); n > 0; --n) watch(store::KeyRange::single(busy + std::to_string(n)));
    for (int n = 0; n < 3; ++n) watch({extend(root), extend(root)});
    const std::vector<store::KeyRange> last(watched.end() - 3, watched.end());
    for (size_t n = rng.below(600); n > 0; --n) watch(store::KeyRange::single(busy + std::to_string(n)));
    if (rng.chance(1, 2)) renew();
    for (size_t n = 0; n < 200; ++n) {
      const std::string key = extend(root);
      ASSERT_TRUE(!last[n % 3].contains(key) || client.wakes_for(key)) << "round " << round;
      const store::KeyRange& any = watched[rng.below(watched.size())];
      ASSERT_TRUE(any.empty() || client.wakes_for(any.begin)) << "round " << round;
    }
  }
}

}  // namespace
}  // namespace witan::api
