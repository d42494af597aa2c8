#include "simulation/verify/holding.h"

#include <gtest/gtest.h>

#include "simulation/verify/testing/helpers.h"

namespace witan::verify {
namespace {

// Two programs hold a lock one after the other, and each writes once. `truth` is what a correct cluster made of it.
class HoldingChecker : public testing::Test {
 protected:
  HoldingChecker() {
    put("lock/a", "", 10);                                           // revision 2
    put("lock/b", "", 11);                                           // 3
    put("data", "of a", 12);                                         // 4
    commit(truth, Delete{.begin = "lock/a", .end = {}}, at_ms(20));  // 5
    put("data", "of b", 30);                                         // 6
    history = {.prefix = "lock/",
               .protected_key = "data",
               .holdings = {{.holder = "a",
                             .key = "lock/a",
                             .create_revision = 2,
                             .granted = 2,
                             .token = 2,
                             .from = at_ms(11),
                             .until = at_ms(20),
                             .values = {"of a", "late"}},
                            {.holder = "b",
                             .key = "lock/b",
                             .create_revision = 3,
                             .granted = 5,
                             .token = 5,
                             .from = at_ms(21),
                             .until = at_ms(40),
                             .values = {"of b"}}},
               .observers = {{"o", {2, 2, 3}}}};
  }

  void put(const char* key, const char* value, int64_t when) {
    commit(truth, Put{.key = key, .value = value}, at_ms(when));
  }
  Rules broken_rules() const { return broken(check_holdings(truth, history)); }

  Truth truth;
  HoldingHistory history;
};

TEST_F(HoldingChecker, AcceptsHoldersInTheOrderOfTheirKeys) { EXPECT_EQ(broken_rules(), Rules{}); }

TEST_F(HoldingChecker, RejectsTwoProgramsThatCountOnTheLock) {
  history.holdings[0].until = at_ms(22);
  EXPECT_EQ(broken_rules(), Rules{"exclusive"});
}

TEST_F(HoldingChecker, RejectsATokenThatDoesNotRise) {
  history.holdings[1].token = 2;
  EXPECT_EQ(broken_rules(), Rules{"token"});
}

TEST_F(HoldingChecker, RejectsAGrantBeforeTheKeysTurn) {
  history.holdings[1].granted = 4;  // the key of the first holder still existed
  EXPECT_TRUE(broken_rules().contains("turn"));
}

TEST_F(HoldingChecker, RejectsAGrantAtARevisionThatDoesNotExist) {
  history.holdings[1].granted = 99;
  EXPECT_TRUE(broken_rules().contains("turn"));
}

TEST_F(HoldingChecker, RejectsAWriteOfAFormerHolder) {
  put("data", "late", 50);
  EXPECT_EQ(broken_rules(), Rules{"fenced"});
}

TEST_F(HoldingChecker, RejectsAnObserverThatGoesBackToAFormerLeader) {
  history.observers["o"] = {3, 2};
  EXPECT_EQ(broken_rules(), Rules{"observed"});
}

TEST(LocalDeadlineChecker, RejectsOnlyLeasesThatEndedBeforeTheirLocalDeadline) {
  const std::map<int64_t, Instant> held{{1, at_ms(10)}, {2, at_ms(20)}};
  EXPECT_TRUE(check_local_deadlines(held, {{1, at_ms(10)}}).empty());
  const auto violations = check_local_deadlines(held, {{1, at_ms(11)}, {2, at_ms(19)}});
  EXPECT_EQ(broken(violations), Rules{"outlived"});
  EXPECT_EQ(violations.size(), 1U);
}

}  // namespace
}  // namespace witan::verify
