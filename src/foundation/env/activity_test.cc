#include "foundation/env/activity.h"

#include <string>
#include <vector>

#include <gtest/gtest.h>

namespace witan::env {
namespace {

std::vector<Load> loads_at(const HotList& list, Duration time) {
  std::vector<Load> loads;
  list.report(Instant() + time, "", loads);
  return loads;
}

TEST(HotList, FrequentAndLargeNamesSurviveAFloodOfOthers) {
  HotList list;
  list.add(Instant(), "large", 1'000'000);
  for (int count = 0; count < 100'000; ++count) {
    list.add(Instant(), "rare " + std::to_string(count), 10);
    if (count % 50 == 0) list.add(Instant(), "frequent", 0);
  }
  const std::vector<Load> loads = loads_at(list, seconds(10));
  ASSERT_EQ(loads.size(), 2 * HotList::kShown);
  EXPECT_EQ(loads[0].name, "frequent");
  EXPECT_EQ(loads[0].requests_per_s, 200);
  EXPECT_EQ(std::ranges::count(loads, "large", &Load::name), 1);
}

TEST(HotList, RatesCoverOnlyTheLastMinute) {
  HotList list;
  for (int second = 0; second < 100; ++second) list.add(Instant() + seconds(second), second < 20 ? "old" : "new", 7);
  const std::vector<Load> loads = loads_at(list, seconds(100));
  ASSERT_EQ(loads.size(), 1U);
  EXPECT_EQ(loads[0].requests_per_s, 1);
  EXPECT_EQ(loads[0].bytes_per_s, 7);
  EXPECT_TRUE(loads_at(list, seconds(160)).empty());
}

TEST(HotList, PrefixHasTheFirstTwoFolders) {
  EXPECT_EQ(prefix_of("/registry/pods/default/web"), "/registry/pods/");
  EXPECT_EQ(prefix_of("/app/key"), "/app/");
  EXPECT_EQ(prefix_of("a/b/c"), "a/b/");
  EXPECT_EQ(prefix_of("/key"), "/key");
  EXPECT_EQ(prefix_of(""), "");
}

}  // namespace
}  // namespace witan::env
