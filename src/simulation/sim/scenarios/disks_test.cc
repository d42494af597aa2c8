// Scenarios: disks that are stalled, full, wiped or damaged.
#include <gtest/gtest.h>

#include "simulation/sim/testing/scenario.h"

namespace witan::sim {
namespace {

// etcd #13527, #14338 (and Consul #22064): a leader with a stalled disk stayed leader, so no write succeeded until the
// disk recovered.
TEST(Disks, ALeaderWithAStalledDiskIsReplaced) {
  Scenario world;
  const MachineId old = world.leader();
  world.client(old).put("a", "1").expect_ok();
  world.member(old).pace().stall_until(world.world().scheduler().now() + seconds(40));
  const Instant begin = world.world().scheduler().now();
  Answer first = world.client(world.follower()).put("a", "2");
  world.wait_for_other_leader(old);
  EXPECT_LT(world.world().scheduler().now() - begin, seconds(6));
  first.expect_ok();
  Client client = world.client(world.world().leader());
  for (int i = 3; i < 10; ++i) client.put("a", std::to_string(i)).expect_ok();
  world.run_for(seconds(20));
  EXPECT_NE(world.world().leader(), old) << "a member with a stalled disk must not become leader again";
  world.client(old).get("a").expect_value("9");
  world.run_for(seconds(20));
}

TEST(Disks, AFollowerWithAStalledDiskDoesNotDelayWrites) {
  Scenario world;
  const MachineId leader = world.leader();
  world.member(world.follower()).pace().stall_until(world.world().scheduler().now() + seconds(20));
  Client client = world.client(leader);
  for (int i = 0; i < 50; ++i) client.put("a", std::to_string(i)).expect_ok();
  world.run_for(seconds(25));
  EXPECT_EQ(world.world().leader(), leader);
}

// ZooKeeper 3701: a server with a full disk continued without its log, and there were two leaders. Here the member
// stops, the others continue, and the member returns when there is space.
TEST(Disks, AFullDiskStopsOnlyItsMember) {
  for (const bool leading : {true, false}) {
    Scenario world(3, [](Plan& plan) { plan.settings.segment_bytes = 4096; });
    const MachineId victim = leading ? world.leader() : world.follower();
    const MachineId other = leading ? world.follower() : world.leader();
    world.client(victim).put("a", "1").expect_ok();
    world.member(victim).disk().set_full(true);
    std::vector<Answer> answers;
    Client client = world.client(victim);
    for (int i = 0; i < 40; ++i) answers.push_back(client.put("b", std::to_string(i) + std::string(500, 'x')));
    EXPECT_TRUE(world.run_until([&] { return !world.member(victim).running(); })) << "the member runs without a log";
    ASSERT_TRUE(world.member(victim).last_error().has_value());
    EXPECT_NE(world.member(victim).last_error()->message.find("no space left"), std::string::npos);
    world.run_for(seconds(3));
    Client there = world.client(other);
    there.put("a", "2").expect_ok();
    world.member(victim).disk().set_full(false);
    world.bring_back(victim);
    world.client(victim).get("a").expect_value("2");
    EXPECT_TRUE(world.member(victim).corruption_errors().empty());
  }
}

// World 91002556: the only other voter had an older copy of its disk, and then ended because the disk was full. The
// simulator took the copy for the reason and never started the member again.
TEST(Disks, AFullDiskIsNoReasonToRefuseAStart) {
  Scenario world(3, [](Plan& plan) { plan.settings.segment_bytes = 4096; });
  const MachineId victim = world.follower();
  world.member(victim).put_back(*world.member(victim).copy_disk());
  world.bring_back(victim);
  world.member(victim).disk().set_full(true);
  world.client(world.leader()).fill(200);
  EXPECT_TRUE(world.run_until([&] { return !world.member(victim).running(); }));
  EXPECT_FALSE(world.member(victim).refuses_to_start());
}

// Keeper #112101: the power failed while entries in several files were truncated, and the member never started again.
// Here an isolated leader fills many segments with entries that no other member has. The power fails at each step of
// their truncation.
TEST(Disks, PowerLossWhileManySegmentsAreTruncated) {
  for (uint64_t steps = 1; steps <= 25; ++steps) {
    Scenario world(3, [&](Plan& plan) {
      plan.seed = steps;
      plan.settings.segment_bytes = 4096;
    });
    const MachineId old = world.leader();
    Client client = world.client(old).patience(seconds(1));
    client.put("a", "1").expect_ok();
    world.isolate(old);
    for (int i = 0; i < 40; ++i) client.put("lost", std::to_string(i) + std::string(1000, 'x'));
    const MachineId next = world.wait_for_other_leader(old);
    world.client(next).put("a", "2").expect_ok();
    world.member(old).lose_power_after(steps);
    world.heal_network();
    world.run_for(seconds(3));
    world.member(old).lose_power();  // if the power has not failed yet
    world.bring_back(old);
    world.client(old).get("a").expect_value("2");
    world.client(old).get("lost").expect_nothing();
    EXPECT_TRUE(world.member(old).corruption_errors().empty());
  }
}

// ZooKeeper 2325, 3644, Keeper #31150: damaged files were treated as missing ones. Here the member detects the damage
// and does not start, or the damage is in data that is no longer read. No client ever receives damaged data, and the
// other members continue.
TEST(Disks, ADamagedMemberRefusesToStartOrServesCorrectData) {
  size_t refused = 0;
  for (uint64_t seed = 1; seed <= 30; ++seed) {
    Scenario world(3, [&](Plan& plan) {
      plan.seed = seed;
      plan.settings.snapshot_entries = 20;
      plan.settings.keep_entries = 5;
      plan.settings.segment_bytes = 4096;
    });
    Client client = world.client(world.leader());
    const MachineId victim = world.follower();
    client.fill(30);
    client.put("a", "1").expect_ok();
    world.wait_for(victim);
    world.member(victim).kill();
    world.member(victim).damage();
    ASSERT_TRUE(world.member(victim).damaged());
    world.member(victim).start();
    world.run_for(seconds(5));
    client.put("b", "2").expect_ok();
    if (!world.member(victim).running()) {
      ++refused;
      EXPECT_TRUE(world.member(victim).refuses_to_start());
      continue;
    }
    world.wait_for(victim);
    world.client(victim).get_locally("a").expect_value("1");
  }
  EXPECT_GT(refused, 5U) << "most flipped bits must be detected";
}

// Seeds 7004397 and 60013912 (a snapshot before the log): two members have a write, and the disk of one of them is
// damaged. The write must reach the third member from the only intact copy. For the checkers, the writes of a member
// are durable even if the simulator damages them later.
TEST(Disks, TheOnlyIntactCopyOfAWriteIsReplicated) {
  size_t damaged_logs = 0;
  for (uint64_t seed = 1; seed <= 40; ++seed) {
    Scenario world(3, [&](Plan& plan) {
      plan.seed = seed;
      plan.settings.snapshot_entries = seed <= 20 ? 100'000 : 40;
      plan.settings.segment_bytes = 4096;
    });
    const MachineId leader = world.leader();
    const MachineId victim = world.follower(0);
    const MachineId late = world.follower(1);
    world.isolate(late);
    Client client = world.client(leader);
    client.fill(100);
    client.put("a", "1").expect_ok();
    world.wait_for(victim);
    world.member(victim).kill();
    world.member(victim).damage();
    world.member(victim).start();
    world.run_for(milliseconds(500));
    if (world.member(victim).running()) continue;
    damaged_logs += world.member(victim).last_error()->message.contains("/log/") ? 1 : 0;
    world.world().observer().examine_disks();
    world.heal_network();
    world.wait_for(late);
    world.client(late).get("a").expect_value("1");
  }
  EXPECT_GT(damaged_logs, 2U);
}

// A voter with a wiped disk has forgotten its vote and the entries that it acknowledged. Under its old id it must not
// vote: with one member down and one behind, there must be no leader (core M1b).
TEST(Disks, AMemberWithAWipedDiskCannotVote) {
  Scenario world;
  const MachineId leader = world.leader();
  const MachineId wiped = world.follower(0);
  const MachineId late = world.follower(1);
  Client client = world.client(leader);
  client.put("a", "1").expect_ok();
  const uint64_t id = world.member(wiped).id();
  world.member(late).kill();
  client.put("a", "2").expect_ok();
  world.member(leader).kill();
  world.member(wiped).kill();
  world.member(wiped).disk().wipe();
  world.member(late).start();
  world.member(wiped).start();
  const uint64_t term = world.world().observer().term();
  world.run_for(seconds(30));
  EXPECT_EQ(world.world().observer().term(), term) << "a member without the acknowledged write was elected";
  world.bring_back(leader);
  Client again = world.client(leader);
  again.get("a").expect_value("2");
  world.world().stop_for_good(wiped);
  world.leader();
  again.remove_member(id).expect_ok();
  world.join(again);
}

}  // namespace
}  // namespace witan::sim
