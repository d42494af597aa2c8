// Scenarios about placements: worlds of fixed seeds, in which the deliberate bugs of the placement show.
#include <gtest/gtest.h>

#include <cstdint>
#include <initializer_list>
#include <string>

#include "simulation/sim/plan.h"
#include "simulation/sim/world.h"

namespace witan::sim::placement_test {

// Expects that the worlds keep all rules, and that they have taken the path.
void run_worlds(std::initializer_list<uint64_t> seeds, const std::string& path) {
  uint64_t taken = 0;
  for (const uint64_t seed : seeds) {
    Verdict verdict = World(draw_recipe_plan(seed, Recipe::Placement)).run();
    for (const verify::Violation& violation : verdict.violations) {
      ADD_FAILURE() << "seed " << seed << ": " << verify::describe(violation);
    }
    taken += verdict.counts[path];
  }
  EXPECT_GT(taken, 0U) << path;
}

TEST(PlacementWorlds, ARogueControllerMakesNoSecondPrimary) {
  run_worlds({15, 20, 25}, "fault: placement rogue order");
}

TEST(PlacementWorlds, ADeposedControllerWritesNothing) {
  run_worlds({3, 11, 13}, "fault: placement controller deposed");
}

TEST(PlacementWorlds, AMoveAddsAReplicaBeforeItDropsOne) { run_worlds({3, 12}, "placement: transitions, dropped"); }

TEST(PlacementWorlds, AStrictPlacementKeepsAllAcknowledgedWrites) {
  run_worlds({5, 7, 13, 116}, "placement: writes acknowledged");
}

TEST(PlacementWorlds, ADefaultPlacementWaitsForDeclaredData) {
  run_worlds({6, 18, 25}, "placement: transitions, lost");
}

TEST(PlacementWorlds, ADiskFromAnOlderCopyCostsNoAcknowledgedWrite) {
  run_worlds({110}, "fault: placement disk from an older copy");
}

TEST(PlacementWorlds, ALateHolderWithNewerDataStopsItsPartition) {
  run_worlds({35, 289, 476}, "path: placement stopped for newer data");
}

TEST(PlacementWorlds, APrimaryWhoseDiskWentBackOverwritesNoReplica) {
  run_worlds({35, 289}, "path: placement stopped for an old disk");
}

TEST(PlacementWorlds, APlacementSettlesAfterChangesOfWeights) { run_worlds({319}, "placement: weights changed"); }

}  // namespace witan::sim::placement_test
