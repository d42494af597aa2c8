#include <gtest/gtest.h>

#include "simulation/sim/plan.h"
#include "simulation/sim/world.h"

namespace witan::sim {
namespace {

// The checker of observations accepts an empty history, so this test requires that the history is not empty.
TEST(Candidates, ObserveTheLeadersOfTheirElection) {
  Plan plan = draw_plan(11);
  plan.faults = {};
  plan.fault_period = seconds(8);
  plan.clients.election = 2;
  World world(plan);
  Verdict verdict = world.run();
  EXPECT_TRUE(verdict.violations.empty());
  EXPECT_GT(verdict.counts["observations"], 0U);
}

}  // namespace
}  // namespace witan::sim
