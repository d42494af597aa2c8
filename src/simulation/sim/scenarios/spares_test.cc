// Spares and the preferred leader (core M12, M13).
#include <gtest/gtest.h>
#include <cstdint>
#include <set>
#include "simulation/sim/testing/scenario.h"

namespace witan::sim {

namespace {

// Machine N is in the zone N % 3, and machine 2 has the highest priority.
void with_spares(Plan& plan) { plan.replace_after = seconds(5); }

MachineId start_spare(Scenario& world) {
  const MachineId machine = world.world().add_machine();
  world.member(machine).start();
  EXPECT_TRUE(world.run_until([&] { return world.member(machine).serving(); }));
  return machine;
}

bool gets_voters(Scenario& world, const std::set<MachineId>& voters) {
  Observer& observer = world.world().observer();
  return world.run_until([&] { return observer.voters() == voters && observer.departed() == observer.removed(); });
}

TEST(Spares, ASpareOfTheSameZoneReplacesASilentVoterAfterTheSetTime) {
  for (const MachineId dead : {1U, 2U}) {
    Scenario world(3, with_spares);
    start_spare(world);
    start_spare(world);
    world.world().stop_for_good(dead);
    world.run_for(milliseconds(4900));
    EXPECT_TRUE(world.world().observer().removed().empty());
    EXPECT_TRUE(gets_voters(world, {3 - dead, 3, dead + 3}));
    world.client(3).put("a", "1").expect_ok();
  }
}

TEST(Spares, NothingIsRemovedWithoutASpareThatHasCaughtUp) {
  Scenario world(3, with_spares);
  world.transfer_leadership(2);
  const MachineId spare = start_spare(world);
  world.member(spare).pace().stall_until(world.world().scheduler().now() + seconds(40));
  world.world().stop_for_good(1);
  world.client(2).fill(50);
  world.run_for(seconds(30));
  EXPECT_TRUE(world.world().observer().removed().empty());
  EXPECT_TRUE(gets_voters(world, {2, 3, spare}));
}

TEST(Spares, AVoterWhoseDiskHangsIsReplacedAndNeverVotesAgain) {
  Scenario world(3, with_spares);
  world.transfer_leadership(2);
  const MachineId spare = start_spare(world);
  world.member(1).pace().stall_until(world.world().scheduler().now() + seconds(20));
  world.client(2).put("a", "1").expect_ok();
  EXPECT_TRUE(gets_voters(world, {2, 3, spare}));
  EXPECT_TRUE(world.run_until([&] { return !world.member(1).running(); }));
  world.world().stop_for_good(1);
}

TEST(Spares, AMinorityWithASpareReplacesNoVoter) {
  Scenario world(3, with_spares);
  world.transfer_leadership(2);
  const MachineId spare = start_spare(world);
  world.partition({2, spare}, {1, 3});
  world.run_for(seconds(30));
  world.client(1).put("a", "1").expect_ok();
  EXPECT_TRUE(world.world().observer().removed().empty());
  EXPECT_TRUE(world.world().observer().in_force(2)->is_learner(MemberId(world.member(spare).id())));
}

TEST(Spares, ThePreferredMemberLeadsOnlyWhileItIsSteady) {
  Scenario world(3, with_spares);
  world.member(2).kill();
  const MachineId other = world.wait_for_other_leader(2);
  for (int i = 0; i < 5; ++i) {
    world.member(2).start();
    world.run_for(seconds(6));
    world.member(2).kill();
    world.run_for(seconds(2));
    EXPECT_EQ(world.leader(), other);
  }
  world.bring_back(2);
  EXPECT_EQ(world.wait_for_other_leader(other), 2U);
  const uint64_t term = world.world().observer().term();
  world.run_for(seconds(60));
  EXPECT_EQ(world.world().observer().term(), term);
}

}  // namespace

}  // namespace witan::sim
