// Scenarios: snapshots that are interrupted by power failures, other snapshots or partitions.
#include <gtest/gtest.h>

#include "simulation/sim/testing/scenario.h"

namespace witan::sim {
namespace {

// ZooKeeper 3642, 2872, 4646: the power failed while a snapshot was installed, and the state went back to an older one.
// Here the power fails at each step of the disk operations, and the member always catches up.
TEST(Snapshots, PowerLossAtAnyStepOfAnInstallation) {
  bool early = false;  // the power failed before the member had caught up
  bool late = false;   // the power failed afterwards
  for (uint64_t steps = 1; steps <= 40; ++steps) {
    Scenario world(3, [&](Plan& plan) {
      plan.seed = steps;
      often_snapshotted(plan);
    });
    const MachineId victim = world.follower();
    Client client = world.client(world.leader());
    client.fill(15);
    world.member(victim).kill();
    client.fill(40);
    world.member(victim).start();
    world.member(victim).lose_power_after(steps);
    world.run_for(seconds(2));
    (world.member(victim).running() ? late : early) = true;
    world.member(victim).lose_power();  // if the power has not failed yet
    client.fill(3);
    world.bring_back(victim);
    client.put("a", "1").expect_ok();
    world.wait_for(victim);
    world.client(victim).get_locally("a").expect_value("1");
    // The new state is durable: another power failure must not lose it.
    world.member(victim).lose_power();
    world.bring_back(victim);
    EXPECT_TRUE(world.member(victim).corruption_errors().empty());
  }
  EXPECT_TRUE(early);
  EXPECT_TRUE(late);
}

// ZooKeeper 2325, 3056, 3231, 3644: an incomplete snapshot was treated as an empty state, or the only good snapshot was
// deleted. Here the power fails at each step of writing a snapshot and truncating the log. The cluster has one member,
// so no other member can restore the data.
TEST(Snapshots, PowerLossAtAnyStepOfWritingASnapshot) {
  for (uint64_t steps = 1; steps <= 60; ++steps) {
    Scenario world(1, [&](Plan& plan) {
      plan.seed = steps;
      often_snapshotted(plan);
    });
    Client client = world.client(1);
    client.put("kept", "1").expect_ok();
    client.fill(7);
    world.member(1).lose_power_after(steps);
    std::vector<Answer> answers;
    for (int i = 0; i < 40; ++i) {
      answers.push_back(client.put("busy", std::to_string(i) + std::string(600, 'x')));
      world.run_for(milliseconds(1));
    }
    world.run_for(seconds(1));
    world.member(1).lose_power();  // if the power has not failed yet
    world.bring_back(1);
    world.client(1).get("kept").expect_value("1");
    EXPECT_TRUE(world.member(1).corruption_errors().empty());
  }
}

// etcd #18055, #20271, #20650: a second snapshot arrived while the first was still being installed, and other work on
// the state continued. Here the member that needs the snapshots is slow, receives Defragment, HashKV and compactions,
// and is connected to its leader only for short periods.
TEST(Snapshots, SeveralInstallationsWhileTheStateIsBusy) {
  for (uint64_t seed = 1; seed <= 5; ++seed) {
    Scenario world(3, [&](Plan& plan) {
      plan.seed = seed;
      often_snapshotted(plan);
      plan.settings.inflight_messages = 1;
      plan.settings.append_bytes = 1;
      plan.machines.disk_time = milliseconds(5);
    });
    const MachineId late = world.follower();
    Client client = world.client(world.leader());
    Client there = world.client(late);
    Rng rng(seed);
    for (int round = 0; round < 10; ++round) {
      world.isolate(late);
      client.fill(25);
      const int64_t revision = client.put("a", std::to_string(round)).revision();
      if (rng.chance(1, 2)) client.compact(revision).expect_ok();
      there.rpc("/etcdserverpb.Maintenance/Defragment", "").expect_ok();
      there.rpc("/etcdserverpb.Maintenance/HashKV", "");
      world.member(late).block_state(Duration(rng.between(0, 50'000'000)));
      world.heal_network();
      world.run_for(Duration(rng.between(0, 120'000'000)));
    }
    world.wait_for(late);
    EXPECT_GT(world.world().observer().snapshots_installed(), 0U);
    there.get_locally("a").expect_value("9");
  }
}

// A member receives a snapshot whose sender is no longer leader when the transfer completes, and then an older snapshot
// from the new leader. The state stays at the newer snapshot, while the log continues from the older one.
TEST(Snapshots, AnOlderSnapshotAfterALateOne) {
  size_t met = 0;
  for (uint64_t seed = 1; seed <= 10; ++seed) {
    Scenario world(3, [&](Plan& plan) {
      plan.seed = seed;
      often_snapshotted(plan);
      plan.settings.inflight_messages = 1;
      plan.settings.append_bytes = 1;
    });
    const MachineId late = world.follower(0);
    const MachineId next = world.follower(1);
    const MachineId old = world.leader();
    Client client = world.client(old);
    client.fill(5);
    world.isolate(late);
    // A member that applies many entries at once takes its snapshots at other indices.
    world.member(next).block_state(milliseconds(400));
    client.fill(24 + seed % 5);
    world.run_for(milliseconds(500));
    client.fill(6);
    const auto now = [&] { return world.world().scheduler().now(); };
    world.member(late).pace().stall_until(now() + milliseconds(700));
    world.world().network().unblock(late, old);
    world.world().network().unblock(old, late);
    world.run_for(milliseconds(250));
    world.transfer_leadership(next);
    world.heal_network();
    const uint64_t before = world.world().observer().snapshots_installed();
    world.wait_for(late);
    if (world.world().observer().snapshots_installed() > before) ++met;
    client.put("a", "1").expect_ok();
    world.wait_for(late);
    world.client(late).get_locally("a").expect_value("1");
  }
  EXPECT_GT(met, 0U);
}

// Connections break during the transfer of a large snapshot. No partial snapshot is installed.
TEST(Snapshots, BrokenTransfersInstallNothing) {
  for (uint64_t seed = 1; seed <= 5; ++seed) {
    Scenario world(3, [&](Plan& plan) {
      plan.seed = seed;
      often_snapshotted(plan);
      plan.network.buffer_bytes = 4000;
      plan.network.largest_chunk = 1000;
    });
    const MachineId late = world.follower();
    Client client = world.client(world.leader());
    world.member(late).kill();
    for (int i = 0; i < 40; ++i) {
      const std::string number = std::to_string(i);
      client.put("large/" + number, number + std::string(20'000, 'x')).expect_ok();
    }
    world.member(late).start();
    for (int i = 0; i < 60; ++i) {
      world.run_for(milliseconds(10));
      world.world().network().cut_random_stream();
    }
    world.wait_for(late);
    EXPECT_GT(world.world().observer().snapshots_installed(), 0U);
    world.client(late).get_locally("large/39").expect_ok();
  }
}

}  // namespace
}  // namespace witan::sim
