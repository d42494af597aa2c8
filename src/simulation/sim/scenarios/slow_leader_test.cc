// Scenarios with a leader that still answers, but late (core M14).
#include <vector>

#include <gtest/gtest.h>

#include "simulation/sim/testing/scenario.h"

namespace witan::sim {
namespace {

// The members run for a tenth of the time.
void starve(Scenario& world, const std::vector<MachineId>& members, Duration span) {
  for (Duration passed{}; passed < span; passed += milliseconds(200)) {
    for (const MachineId member : members) world.member(member).pause(milliseconds(180));
    world.run_for(milliseconds(200));
  }
}

TEST(SlowLeader, StarvedLeaderHandsOver) {
  Scenario world;
  const MachineId old = world.leader();
  starve(world, {old}, seconds(15));
  EXPECT_NE(world.leader(), old);
}

TEST(SlowLeader, LeaderWithASlowDiskHandsOver) {
  Scenario world(3, [](Plan& plan) { plan.machines.disk_time = milliseconds(1); });
  const MachineId old = world.leader();
  Client client = world.client(world.follower());
  world.run_for(seconds(12));
  world.member(old).pace().set_slowness(70);
  int writes = 0;
  for (; writes < 100 && world.leader() == old; ++writes) {
    client.put("a", std::to_string(writes)).expect_ok();
    world.run_for(milliseconds(200));
  }
  EXPECT_LT(writes, 100);
  EXPECT_GT(writes, 10) << "a stall has ended the leadership, not the slowness";
}

TEST(SlowLeader, LeaderStaysIfAllAreSlowOrItsTroubleIsShort) {
  Scenario world;
  const MachineId old = world.leader();
  for (int second = 0; second < 30; ++second) {
    starve(world, {1, 2, 3}, seconds(1));
    ASSERT_EQ(world.leader(), old);
  }
  world.run_for(seconds(3));
  starve(world, {old}, seconds(3));
  world.run_for(seconds(5));
  EXPECT_EQ(world.leader(), old);
}

TEST(SlowLeader, PreferredMemberLeadsOnlyWhileItIsNotSlow) {
  constexpr MachineId kPreferred = 2;  // in the worlds with spares
  Scenario world(3, [](Plan& plan) { plan.replace_after = seconds(5); });
  world.run_for(seconds(20));
  ASSERT_EQ(world.leader(), kPreferred);
  starve(world, {kPreferred}, seconds(20));
  for (int second = 0; second < 60; ++second) {
    ASSERT_NE(world.leader(), kPreferred);
    starve(world, {kPreferred}, seconds(1));
  }
  world.run_for(seconds(60));
  EXPECT_EQ(world.leader(), kPreferred);
}

// Core E2.
TEST(SlowLeader, FrozenLeaderIsReplacedJustAfterOneElectionTimeout) {
  Scenario world;
  for (int round = 0; round < 5; ++round) {
    const MachineId old = world.leader();
    const Instant frozen = world.world().scheduler().now();
    world.member(old).pause(seconds(3));
    world.wait_for_other_leader(old);
    EXPECT_LT(world.world().scheduler().now() - frozen, milliseconds(1100));
    world.run_for(seconds(5));
  }
}

}  // namespace

}  // namespace witan::sim
