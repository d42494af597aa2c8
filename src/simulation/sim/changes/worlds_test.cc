// Worlds with lasting changes, of fixed seeds.
#include <gtest/gtest.h>

#include <algorithm>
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

// All members are down for longer than each TTL, so each program loses its lease while the cluster still keeps it.
void run_outage(uint64_t seed) {
  Plan plan = draw_plan(seed);
  plan.clients = {
      .kv = 0, .watchers = 0, .lease = 0, .lock = 0, .election = 0, .recipe = Recipe::Changes, .with_recipe = 3};
  plan.logins.reset();
  plan.settings = {};
  plan.machines = {};
  plan.network = {};
  World world(plan);
  world.start();
  world.make_workloads();
  Fleet& fleet = world.history().recipe_as<Fleet>();
  fleet.change_at = Instant::never();
  for (const auto& workload : world.workloads()) workload->start();
  const auto idle = [&] { return fleet.idle_programs(world.observer().truth()); };
  world.run_for(seconds(5));

  for (const MachineId machine : world.members()) world.member(machine).kill();
  world.run_for(seconds(15));
  for (const MachineId machine : world.members()) world.member(machine).start();
  const auto serves = [&](MachineId machine) { return world.member(machine).serving(); };
  ASSERT_TRUE(world.run_until([&] { return std::ranges::all_of(world.members(), serves); }, kPatience));
  fleet.demand_work();
  EXPECT_TRUE(world.run_until([&] { return idle().empty(); }, seconds(3))) << "seed " << seed << ": " << idle();
  world.run_for(seconds(10));
  EXPECT_EQ(fleet.application->repetitions(), 0U) << "seed " << seed;
}

TEST(ChangeWorlds, AnOutageKeepsFinishedWorkAndWorkResumesWithinThreeSeconds) {
  for (uint64_t seed = 0; seed < 18; ++seed) run_outage(seed);
}

}  // namespace witan::sim::changes
