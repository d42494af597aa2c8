// Worlds with lasting changes, of fixed seeds.
#include <gtest/gtest.h>

#include <cstdint>
#include <initializer_list>
#include <string>

#include "simulation/sim/changes/fleet.h"
#include "simulation/sim/world.h"

namespace witan::sim::changes {

// Expects that the worlds keep all rules, and that they have taken the path.
void run_changes(std::initializer_list<uint64_t> seeds, const std::string& path) {
  uint64_t taken = 0;
  for (const uint64_t seed : seeds) {
    Verdict verdict = World(draw_plan(seed)).run();
    for (const verify::Violation& violation : verdict.violations) {
      ADD_FAILURE() << "seed " << seed << ": " << verify::describe(violation);
    }
    taken += verdict.counts[path];
  }
  EXPECT_GT(taken, 0U) << path;
}

TEST(ChangeWorlds, AnOrderlyScaleInNeedsNoOperator) { run_changes({11}, "changes: placement, scale-in"); }

TEST(ChangeWorlds, TheAdviceForAListedProblemResumesTheWork) {
  run_changes({21, 29}, "path: change needs an operator");
}

// The link is narrow, so the requests for a new lease time out behind the events of the outage.
TEST(ChangeWorlds, ABacklogArrivesAlthoughRequestsTimeOut) {
  run_changes({1000540}, "changes: configuration, long outage");
}

}  // namespace witan::sim::changes
