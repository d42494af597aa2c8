#include "simulation/verify/lease.h"

#include <gtest/gtest.h>

#include "simulation/verify/testing/helpers.h"

namespace witan::verify {
namespace {

// A lease with a TTL of 1 s, granted at 0 ms and renewed at 500 ms. Clocks drift by up to 10 %.
struct Leased {
  LeaseHistory lease{.id = 7, .ttl = seconds(1), .grant_sent = at_ms(0)};
  LeaseRules rules{.max_drift_per_mille = 100,
                   .grace = milliseconds(300),
                   .end_of_faults = at_ms(2000),
                   .end_of_world = at_ms(20'000)};

  Leased() { renew(500, seconds(1)); }
  Renewal& renew(int64_t sent, Duration ttl) {
    return lease.renewals.emplace_back(
        Renewal{.sent = at_ms(sent), .returned = at_ms(sent + 10), .acknowledged = true, .ttl = ttl});
  }
  std::vector<Violation> check() const { return check_lease(lease, rules); }
};

TEST(LeaseChecker, AcceptsALeaseThatNeverEnds) {
  Leased leased;
  EXPECT_ACCEPTED(leased.check());
}

TEST(LeaseChecker, AcceptsAnEndAfterTheLastRenewalsTtl) {
  Leased leased;
  leased.lease.abandoned = at_ms(510);
  leased.lease.ended = at_ms(1400);  // renewed at 500, plus 90 % of the TTL
  leased.renew(1450, Duration{0});
  EXPECT_ACCEPTED(leased.check());
}

TEST(LeaseChecker, AcceptsAnEarlyEndAfterARevoke) {
  Leased leased;
  leased.lease.revoke_sent = at_ms(600);
  leased.lease.ended = at_ms(620);
  leased.lease.revoke_acknowledged = at_ms(640);
  EXPECT_ACCEPTED(leased.check());
}

TEST(LeaseChecker, AcceptsAGrantThatWasNeverApplied) {
  Leased leased;
  leased.lease.granted = false;
  leased.lease.abandoned = at_ms(10);
  leased.lease.renewals.clear();
  leased.renew(500, Duration{0});
  EXPECT_ACCEPTED(leased.check());
}

TEST(LeaseChecker, AcceptsRenewalsWithoutAReply) {
  Leased leased;
  leased.lease.ended = at_ms(1500);
  leased.renew(1000, Duration{0}).acknowledged = false;
  leased.renew(1600, Duration{0}).acknowledged = false;
  EXPECT_ACCEPTED(leased.check());
}

TEST(LeaseChecker, RejectsAnEndBeforeTheGrantedTtl) {
  Leased leased;
  leased.lease.renewals.clear();
  leased.lease.ended = at_ms(899);
  EXPECT_BROKEN(leased.check(), "early");
  leased.lease.ended = at_ms(900);
  EXPECT_ACCEPTED(leased.check());
}

TEST(LeaseChecker, RejectsAnEndBeforeTheRenewedTtl) {
  Leased leased;
  leased.lease.ended = at_ms(1399);
  EXPECT_BROKEN(leased.check(), "early");
}

// The renewal was sent before the end and acknowledged after it, so the lease should have been extended.
TEST(LeaseChecker, RejectsAnEndWhileARenewalIsInFlight) {
  Leased leased;
  leased.renew(1495, seconds(1));
  leased.lease.ended = at_ms(1500);
  EXPECT_BROKEN(leased.check(), "early");
}

TEST(LeaseChecker, RejectsAnEarlyEndBeforeTheRevoke) {
  Leased leased;
  leased.lease.ended = at_ms(600);
  leased.lease.revoke_sent = at_ms(601);
  EXPECT_BROKEN(leased.check(), "early");
}

TEST(LeaseChecker, RejectsARenewalAcknowledgedAfterTheEnd) {
  Leased leased;
  leased.lease.ended = at_ms(1500);
  leased.renew(1501, seconds(1));
  EXPECT_BROKEN(leased.check(), "false-renewal");
}

TEST(LeaseChecker, RejectsAnAcknowledgedRenewalOfALeaseThatWasNeverGranted) {
  Leased leased;
  leased.lease.granted = false;
  EXPECT_BROKEN(leased.check(), "false-renewal");
}

TEST(LeaseChecker, RejectsLeaseNotFoundBeforeTheEnd) {
  Leased leased;
  leased.lease.ended = at_ms(1511);
  leased.renew(1500, Duration{0});
  EXPECT_BROKEN(leased.check(), "false-end");
  leased.lease.ended.reset();
  EXPECT_BROKEN(leased.check(), "false-end");
}

TEST(LeaseChecker, RejectsAnAcknowledgedRevokeBeforeTheEnd) {
  Leased leased;
  leased.lease.revoke_sent = at_ms(600);
  leased.lease.revoke_acknowledged = at_ms(640);
  EXPECT_BROKEN(leased.check(), "false-end");
  leased.lease.ended = at_ms(641);
  EXPECT_BROKEN(leased.check(), "false-end");
}

TEST(LeaseChecker, RejectsARevokeThatIsAcknowledgedBeforeTheLastKeyIsDeleted) {
  Leased leased;
  leased.lease.revoke_sent = at_ms(600);
  leased.lease.ended = at_ms(620);
  leased.lease.revoke_acknowledged = at_ms(640);
  leased.lease.emptied = at_ms(641);
  EXPECT_BROKEN(leased.check(), "false-end");
  leased.lease.emptied = at_ms(640);
  EXPECT_ACCEPTED(leased.check());
}

// The lease is due at 3411 ms: the faults end at 2000, a clock that is 10 % slow needs 1111 for the TTL, and the grace
// is 300.
TEST(LeaseChecker, RejectsAnAbandonedLeaseThatDoesNotEnd) {
  Leased leased;
  leased.lease.abandoned = at_ms(510);
  EXPECT_BROKEN(leased.check(), "late");
  leased.lease.ended = at_ms(3412);
  EXPECT_BROKEN(leased.check(), "late");
  leased.lease.ended = at_ms(3411);
  EXPECT_ACCEPTED(leased.check());
}

TEST(LeaseChecker, IgnoresAnEndThatIsDueAfterTheRun) {
  Leased leased;
  leased.lease.abandoned = at_ms(510);
  leased.rules.end_of_world = at_ms(3411);
  EXPECT_ACCEPTED(leased.check());
  leased.rules.end_of_world = at_ms(3412);
  EXPECT_BROKEN(leased.check(), "late");
}

}  // namespace
}  // namespace witan::verify
