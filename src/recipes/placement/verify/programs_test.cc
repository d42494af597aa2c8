// Samples that check_placement_programs() must accept or reject.
#include "recipes/placement/verify/programs.h"

#include <gtest/gtest.h>

#include "simulation/verify/testing/helpers.h"

namespace witan::verify::placement_programs_test {

using enum PlacementHop::Outcome;

// The primary of partition 0 moves from a to b.
class PlacementProgramsTest : public testing::Test {
 protected:
  std::vector<Violation> check() const { return check_placement_programs(told_); }

  PlacementPrograms told_{
      .bounds = {{"primary", 1}},
      .transitions = {{"offline", "replica"}, {"replica", "primary"}, {"primary", "replica"}, {"replica", "offline"}},
      .initial = "offline",
      .roles = {{"a", 0, "primary", "slot0", 5, at_ms(3), at_ms(10)},
                {"b", 0, "primary", "slot0", 9, at_ms(11), at_ms(20)}},
      .hops = {{"a", 0, "offline", "replica", "", at_ms(1), at_ms(2)},
               {"a", 0, "replica", "primary", "primary", at_ms(3), at_ms(4)},
               {"a", 0, "primary", "replica", "primary", at_ms(8), at_ms(9)}}};
};

TEST_F(PlacementProgramsTest, AcceptsAHandOver) { EXPECT_ACCEPTED(check()); }

TEST_F(PlacementProgramsTest, RejectsMoreRolesThanTheBound) {
  told_.roles[0].until = at_ms(11);
  EXPECT_BROKEN(check(), "bound");
  told_.bounds["primary"] = 2;
  EXPECT_ACCEPTED(check());
  told_.roles.push_back({"c", 0, "primary", "slot1", 10, at_ms(11), at_ms(11)});
  EXPECT_BROKEN(check(), "bound");
  told_.roles.back().partition = 1;
  EXPECT_ACCEPTED(check());
}

TEST_F(PlacementProgramsTest, RejectsATokenThatDoesNotRise) {
  told_.roles[1].token = 5;
  EXPECT_BROKEN(check(), "tokens");
}

TEST_F(PlacementProgramsTest, RejectsATransitionOutsideOfTheModel) {
  told_.hops[2].to = "offline";
  EXPECT_BROKEN(check(), "transitions");
}

TEST_F(PlacementProgramsTest, RejectsTwoHandlersOfOnePartition) {
  told_.hops[1].ended = Instant::never();
  EXPECT_BROKEN(check(), "transitions");
}

TEST_F(PlacementProgramsTest, RejectsAFirstTransitionFromAnotherState) {
  told_.hops.erase(told_.hops.begin());
  EXPECT_BROKEN(check(), "transitions");
}

TEST_F(PlacementProgramsTest, RejectsAPromotionWithoutARole) {
  told_.hops[1].role_state = "";
  EXPECT_BROKEN(check(), "transitions");
}

TEST_F(PlacementProgramsTest, OnlyAFailedOrLateTransitionEndsInTheErrorState) {
  told_.hops[1].outcome = Failed;
  EXPECT_BROKEN(check(), "transitions");
  told_.hops[2].from = "error";
  told_.hops[2].to = "offline";
  EXPECT_ACCEPTED(check());
  told_.hops[1].outcome = Late;
  EXPECT_ACCEPTED(check());
  told_.hops[1].outcome = Done;
  EXPECT_BROKEN(check(), "transitions");
}

}  // namespace witan::verify::placement_programs_test
