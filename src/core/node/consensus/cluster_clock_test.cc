#include "core/node/consensus/cluster_clock.h"

#include <gtest/gtest.h>

namespace witan::node {
namespace {

constexpr int64_t kNoon = 1'700'000'000'000;
constexpr int64_t kHour = 3'600'000;
constexpr int64_t kYear = 365 * 24 * kHour;

raft::Configuration members(std::vector<uint64_t> voters, std::vector<uint64_t> learners = {}) {
  raft::Configuration out;
  for (const uint64_t id : voters) out.members.push_back({.id = MemberId(id), .incoming = raft::Suffrage::Voter});
  for (const uint64_t id : learners) {
    out.members.push_back({.id = MemberId(id), .incoming = raft::Suffrage::Learner});
  }
  return out;
}

// The clock of member 1. `ms` is the correct time since kNoon; `skew` is the error of member 1's own clock.
class Bench {
 public:
  explicit Bench(WallTime newest = {}) : clock(MemberId(1), newest, Instant{0}, Logger()) {
    clock.set_members(members({1, 2, 3, 4}));
  }

  void hear(uint64_t member, int64_t skew_ms, int64_t late_ms = 0) {
    clock.heard(MemberId(member), WallTime{kNoon + ms + skew_ms - late_ms}, now(), own());
  }
  int64_t stamp() { return clock.stamp(now(), own()).ms - kNoon - ms; }  // minus the correct time
  Instant now() const { return Instant{} + milliseconds(ms); }
  WallTime own() const { return WallTime{kNoon + ms + skew}; }

  ClusterClock clock;
  int64_t ms = 1;
  int64_t skew = 0;
};

TEST(ClusterClock, SingleVoterUsesItsOwnClock) {
  for (const int64_t skew : {int64_t{0}, kHour, -kYear}) {
    Bench one;
    one.skew = skew;
    EXPECT_EQ(one.stamp(), skew);
  }
}

TEST(ClusterClock, MajorityOverrulesTheLeadersClock) {
  for (const int64_t skew : {kHour, -kHour, 30 * kYear, -50 * kYear}) {
    Bench one;
    one.skew = skew;
    one.hear(2, 0);
    one.hear(3, 10);
    EXPECT_NEAR(static_cast<double>(one.stamp()), 0, 1010) << skew;
  }
}

TEST(ClusterClock, OneWrongClockOfAFollowerHasNoEffect) {
  for (const int64_t skew : {kHour, -kHour, 30 * kYear, -50 * kYear}) {
    Bench one;
    one.hear(2, skew);
    one.hear(3, 0);
    EXPECT_EQ(one.stamp(), 0) << skew;
  }
}

// A late stamp is safe. With an early one, nodes would expire before their TTL has passed.
TEST(ClusterClock, EarlierOfTwoClocksIsUsed) {
  Bench ahead;
  ahead.skew = kHour;
  ahead.hear(2, 0);
  EXPECT_EQ(ahead.stamp(), 1000);
  Bench behind;
  behind.hear(2, kHour);
  EXPECT_EQ(behind.stamp(), 0);
}

TEST(ClusterClock, NewLeaderKeepsTheReportedTimeUntilItHearsTheOtherVoters) {
  Bench one;
  one.clock.set_members(members({1, 2, 3}));
  one.skew = -kHour;
  one.hear(2, 0);
  one.clock.heard_error(WallTime{kNoon + one.ms}, 0, one.now());
  EXPECT_EQ(one.clock.own_error_ms(one.now(), one.own()), kHour - 1000);
  one.hear(3, -kHour);
  EXPECT_EQ(one.clock.own_error_ms(one.now(), one.own()), 0);
}

TEST(ClusterClock, ErrorOfALeaderIsNotAddedToItsClockFromBeforeAStep) {
  Bench one;
  one.hear(2, 0);
  one.ms += 60'000;
  one.hear(2, -kHour);
  one.clock.heard_error(WallTime{kNoon + one.ms - kHour}, kHour, one.now());
  EXPECT_EQ(one.clock.reported_error_ms(one.now(), one.own()), 0);
  one.skew = kYear;
  EXPECT_EQ(one.clock.reported_error_ms(one.now(), one.own()), -kYear);
}

TEST(ClusterClock, IgnoresLearnersAndRemovedMembers) {
  Bench one;
  one.skew = kHour;
  one.hear(2, kHour);
  one.hear(3, 0);
  one.hear(4, 0);
  one.clock.set_members(members({1, 2}, {3}));
  EXPECT_EQ(one.stamp(), kHour);
  ASSERT_EQ(one.clock.report(one.now(), one.own()).members.size(), 2U);
  EXPECT_EQ(one.clock.report(one.now(), one.own()).members[1].id, MemberId(3));
  EXPECT_EQ(one.clock.report(one.now(), one.own()).members[1].ahead_ms, -kHour);
}

// The clock in a delayed message is behind, so the message with the smallest delay is the most accurate.
TEST(ClusterClock, UsesTheMessageWithTheSmallestDelay) {
  Bench one;
  for (int i = 0; i < 200; ++i) {
    one.ms += 100;
    one.hear(2, 500, i % 20 == 0 ? 1 : 4000);
  }
  EXPECT_EQ(one.clock.report(one.now(), one.own()).members[0].ahead_ms, 499);
  one.hear(2, kHour);
  EXPECT_EQ(one.clock.report(one.now(), one.own()).members[0].ahead_ms, kHour);
  for (int i = 0; i < 110; ++i) {
    one.ms += 100;
    one.hear(2, 0);
  }
  EXPECT_EQ(one.clock.report(one.now(), one.own()).members[0].ahead_ms, 0)
      << "the clock was corrected more than two windows ago";
}

TEST(ClusterClock, StampsAdvanceAtHalfPaceWhileClocksAreBehind) {
  for (const int64_t interval : {1, 7, 1000}) {
    Bench one(WallTime{kNoon + kHour});
    int64_t last = 0;
    while (one.ms < kHour) {
      one.ms += interval;
      const int64_t stamp = one.stamp() + one.ms;
      ASSERT_GE(stamp, last);
      last = stamp;
    }
    EXPECT_NEAR(static_cast<double>(last), static_cast<double>(kHour + kHour / 2), 2000) << interval;
    one.ms = 2 * kHour + 2000;
    EXPECT_EQ(one.stamp(), 0) << "the clock has caught up";
  }
}

TEST(ClusterClock, MemberWithoutAClockIsReportedAsHeard) {
  Bench one;
  one.clock.heard(MemberId(2), WallTime{}, one.now(), one.own());
  one.ms += 500;
  const ClockReport report = one.clock.report(one.now(), one.own());
  ASSERT_EQ(report.members.size(), 1);
  EXPECT_EQ(report.members[0].heard_ago, milliseconds(500));
  EXPECT_EQ(one.stamp(), 0);
}

TEST(ClusterClock, NewLeaderContinuesFromTheAppliedStamps) {
  Bench one;
  one.clock.applied(WallTime{kNoon + kHour}, one.now());
  one.ms += 1000;
  EXPECT_EQ(one.stamp(), kHour - 501);
  one.clock.applied(WallTime{kNoon}, one.now());
  EXPECT_EQ(one.stamp(), kHour - 501);
}

}  // namespace
}  // namespace witan::node
