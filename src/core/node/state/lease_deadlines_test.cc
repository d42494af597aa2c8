#include "core/node/state/lease_deadlines.h"

#include <gtest/gtest.h>

namespace witan::node {
namespace {

constexpr store::LeaseId kA(10);
constexpr store::LeaseId kB(20);
constexpr auto kEtcd = store::LeaseKind::Etcd;

Instant at(int64_t ms) { return Instant{} + milliseconds(ms); }

LeaseDeadlines leading(const std::vector<LeaseDeadlines::GrantedLease>& leases, Duration grace = milliseconds(0)) {
  LeaseDeadlines deadlines;
  deadlines.lead(at(0), grace, leases);
  return deadlines;
}

std::vector<store::LeaseId> expired(LeaseDeadlines& deadlines, int64_t ms) {
  std::vector<store::LeaseId> ids;
  for (const store::LeaseRevoke& end : deadlines.take_expired(at(ms), 100)) ids.push_back(end.id);
  return ids;
}

TEST(LeaseDeadlines, LeaseNeverExpiresBeforeItsTtl) {
  LeaseDeadlines deadlines = leading({{kA, kEtcd, 2000, 0}});
  EXPECT_TRUE(expired(deadlines, 1999).empty());
  EXPECT_EQ(expired(deadlines, 2000), std::vector{kA});
}

TEST(LeaseDeadlines, RenewalRestartsTheFullTtl) {
  LeaseDeadlines deadlines = leading({{kA, kEtcd, 2000, 0}});
  EXPECT_EQ(deadlines.renew(at(1500), kA, kEtcd), LeaseDeadlines::Renewal::Renewed);
  EXPECT_TRUE(expired(deadlines, 3499).empty());
  EXPECT_EQ(expired(deadlines, 3500), std::vector{kA});
}

TEST(LeaseDeadlines, ClosingLeaseIsNotRenewed) {  // core L2
  LeaseDeadlines deadlines = leading({{kA, kEtcd, 1000, 0}});
  ASSERT_EQ(expired(deadlines, 1000), std::vector{kA});
  EXPECT_EQ(deadlines.renew(at(1001), kA, kEtcd), LeaseDeadlines::Renewal::Closing);
  EXPECT_TRUE(expired(deadlines, 5000).empty()) << "the end is proposed only once";
  deadlines.not_ended({.id = kA}, at(1002));
  EXPECT_EQ(deadlines.renew(at(1002), kA, kEtcd), LeaseDeadlines::Renewal::Renewed);
}

TEST(LeaseDeadlines, FailedEndIsRetriedLater) {
  LeaseDeadlines deadlines = leading({{kA, kEtcd, 1000, 0}});
  ASSERT_EQ(expired(deadlines, 1000), std::vector{kA});
  deadlines.not_ended({.id = kA}, at(5000));
  EXPECT_TRUE(expired(deadlines, 4999).empty());
  EXPECT_EQ(expired(deadlines, 5000), std::vector{kA});
}

TEST(LeaseDeadlines, LeasesOfAnotherKindAreNotFound) {  // core L1
  LeaseDeadlines deadlines = leading({{kA, store::LeaseKind::ZooKeeper, 1000, 0}});
  EXPECT_EQ(deadlines.renew(at(1), kA, kEtcd), LeaseDeadlines::Renewal::NotFound);
  EXPECT_FALSE(deadlines.time_of(at(1), kA, kEtcd).has_value());
}

TEST(LeaseDeadlines, NewLeaderStartsFromTheCheckpoint) {  // core L3
  LeaseDeadlines deadlines = leading({{kA, kEtcd, 600'000, 60'000}}, milliseconds(1000));
  EXPECT_TRUE(expired(deadlines, 60'999).empty()) << "not before the time that the old leader promised";
  EXPECT_EQ(expired(deadlines, 61'000), std::vector{kA});
}

TEST(LeaseDeadlines, RenewalOfALeaseWithACheckpointNeedsAReset) {  // core L3
  LeaseDeadlines deadlines = leading({{kA, kEtcd, 600'000, 60'000}});
  EXPECT_EQ(deadlines.renew(at(10), kA, kEtcd), LeaseDeadlines::Renewal::NeedsReset);
  deadlines.checkpointed(kA, 0);
  EXPECT_EQ(deadlines.renew(at(20), kA, kEtcd), LeaseDeadlines::Renewal::Renewed);
  EXPECT_EQ(deadlines.time_of(at(20), kA, kEtcd)->remaining_ms, 600'000);
}

TEST(LeaseDeadlines, RenewalDoesNotOvertakeACheckpointThatIsNotAppliedYet) {  // core L3a
  LeaseDeadlines deadlines = leading({{kA, kEtcd, 60'000, 0}});
  ASSERT_EQ(deadlines.take_checkpoints(at(30'000), 100).size(), 1u);
  EXPECT_EQ(deadlines.renew(at(30'001), kA, kEtcd), LeaseDeadlines::Renewal::NeedsReset);
  deadlines.checkpointed(kA, 30'000);
  EXPECT_TRUE(deadlines.take_checkpoints(at(50'000), 100).empty()) << "it would follow the reset in the log";
  deadlines.checkpointed(kA, 0);
  EXPECT_EQ(deadlines.renew(at(50'001), kA, kEtcd), LeaseDeadlines::Renewal::Renewed);
  EXPECT_EQ(deadlines.take_checkpoints(at(80'001), 100).size(), 1u);
}

TEST(LeaseDeadlines, RenewedLeasesNeedNoCheckpointsAndOthersFew) {
  LeaseDeadlines deadlines = leading({{kB, kEtcd, 600'000, 0}});
  deadlines.granted(at(0), {kA, kEtcd, 600'000, 0});
  int checkpoints = 0;
  for (int64_t ms = 0; ms < 600'000; ms += 1000) {
    if (ms % 200'000 == 0) deadlines.renew(at(ms), kB, kEtcd);
    for (const auto& item : deadlines.take_checkpoints(at(ms), 100)) {
      EXPECT_EQ(item.id, kA);
      EXPECT_EQ(item.remaining_ms, 600'000 - ms);
      deadlines.checkpointed(item.id, item.remaining_ms);
      ++checkpoints;
    }
  }
  EXPECT_GE(checkpoints, 4);
  EXPECT_LE(checkpoints, 8);
}

TEST(LeaseDeadlines, VeryLongLeaseNeverExpiresAndDoesNotOverflow) {
  LeaseDeadlines deadlines = leading({{kA, kEtcd, 9'000'000'000'000, 0}});
  EXPECT_EQ(deadlines.next_deadline(), Instant::never());
  EXPECT_EQ(deadlines.time_of(at(5), kA, kEtcd)->remaining_ms, 9'000'000'000'000);
  EXPECT_EQ(deadlines.renew(at(5), kA, kEtcd), LeaseDeadlines::Renewal::Renewed);
}

constexpr auto kSession = store::LeaseKind::ZooKeeper;

// A member may report a renewal later by the allowance, and may have answered pings in the meantime.
TEST(LeaseDeadlines, SessionExpiresAfterTtlPlusAllowance) {  // core L6
  LeaseDeadlines deadlines(milliseconds(500));
  deadlines.lead(at(0), milliseconds(100), {{kA, kSession, 2000, 0, 1}, {kB, kEtcd, 2000, 0}});
  EXPECT_EQ(expired(deadlines, 2599), std::vector{kB})
      << "etcd's clients renew their leases at the leader, so these get no allowance";
  EXPECT_EQ(deadlines.renew(at(2599), kA, kSession), LeaseDeadlines::Renewal::Renewed);
  EXPECT_EQ(deadlines.time_of(at(2599), kA, kSession)->remaining_ms, 2000) << "the allowance is not shown to clients";
  EXPECT_TRUE(expired(deadlines, 5098).empty());
  EXPECT_EQ(expired(deadlines, 5099), std::vector{kA});
  deadlines.granted(at(6000), {kA, kSession, 1000, 0, 2});
  EXPECT_TRUE(expired(deadlines, 7499).empty());
  EXPECT_EQ(expired(deadlines, 7500), std::vector{kA});
}

// The session is attached again after its end was proposed. The proposed end must not end the attached session.
TEST(LeaseDeadlines, EndOfASessionContainsItsGeneration) {  // core L5c
  LeaseDeadlines deadlines = leading({{kA, kSession, 1000, 0, 3}});
  const auto ends = deadlines.take_expired(at(1000), 100);
  ASSERT_EQ(ends.size(), 1u);
  EXPECT_EQ(ends[0].kind, kSession);
  EXPECT_EQ(ends[0].generation, 3u);
  deadlines.granted(at(1001), {kA, kSession, 2000, 0, 4});
  EXPECT_EQ(deadlines.renew(at(1002), kA, kSession), LeaseDeadlines::Renewal::Renewed)
      << "the attach cancelled the end";
  deadlines.not_ended(ends[0], at(9000));  // ignored, because the generation is old
  const auto again = deadlines.take_expired(at(3002), 100);
  ASSERT_EQ(again.size(), 1u);
  EXPECT_EQ(again[0].generation, 4u);
  deadlines.not_ended(ends[0], at(3002));
  EXPECT_EQ(deadlines.renew(at(3003), kA, kSession), LeaseDeadlines::Renewal::Closing)
      << "the failed end has an older generation";
}

TEST(LeaseDeadlines, ExpiredLeasesAreReturnedInBatches) {  // core L7
  std::vector<LeaseDeadlines::GrantedLease> many;
  for (int64_t i = 1; i <= 50; ++i) many.push_back({store::LeaseId(i), kEtcd, 1000, 0});
  LeaseDeadlines deadlines = leading(many);
  EXPECT_EQ(deadlines.take_expired(at(2000), 20).size(), 20u);
  EXPECT_EQ(deadlines.take_expired(at(2000), 20).size(), 20u);
  EXPECT_EQ(deadlines.take_expired(at(2000), 20).size(), 10u);
}

// Returns when a lease without renewals expires if each leader stays for `tenure_ms`, at most ten minutes.
int64_t expiry_under_changing_leaders(LeaseDeadlines::GrantedLease lease, int64_t tenure_ms) {
  LeaseDeadlines deadlines(milliseconds(500));
  int64_t ms = 0;
  for (; ms < 600'000; ms += 100) {
    if (ms % tenure_ms == 0) deadlines.lead(at(ms), seconds(1), {lease});
    if (!expired(deadlines, ms).empty()) break;
    for (const auto& item : deadlines.take_checkpoints(at(ms), 100)) {
      lease.checkpoint_ms = item.remaining_ms;
      deadlines.checkpointed(item.id, item.remaining_ms);
    }
  }
  return ms;
}

TEST(LeaseDeadlines, HalfOfEachLeadersTimeCounts) {  // core L3c
  for (const auto kind : {kEtcd, kSession, store::LeaseKind::Consul}) {
    for (const int64_t ttl_ms : {2000, 8000, 120'000}) {
      for (const int64_t tenure_ms : {2000, 3000, 5000, 31'000}) {
        const int64_t ms = expiry_under_changing_leaders({kA, kind, ttl_ms, 0}, tenure_ms);
        EXPECT_GE(ms, ttl_ms + (kind == kSession ? 1500 : 1000)) << tenure_ms;
        EXPECT_LE(ms, 2 * ttl_ms + 3000) << tenure_ms;
      }
    }
  }
}

TEST(LeaseDeadlines, FirstRenewalUnderANewLeaderEndsTheCheckpoints) {  // core L3c
  LeaseDeadlines deadlines = leading({{kA, kEtcd, 9000, 0}});
  ASSERT_EQ(deadlines.take_checkpoints(at(1000), 100).size(), 1u);
  ASSERT_EQ(deadlines.renew(at(1500), kA, kEtcd), LeaseDeadlines::Renewal::NeedsReset);
  deadlines.checkpointed(kA, 0);
  for (int64_t ms = 1500; ms < 60'000; ms += 3000) {
    EXPECT_EQ(deadlines.renew(at(ms), kA, kEtcd), LeaseDeadlines::Renewal::Renewed);
    EXPECT_TRUE(deadlines.take_checkpoints(at(ms + 3000), 100).empty());
  }
}

}  // namespace
}  // namespace witan::node
