// Scenarios with faults that do not end (core G).
#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "simulation/sim/testing/scenario.h"

namespace witan::sim::lasting_faults_test {
namespace {

const std::string kLarge(5000, 'x');

void drop_large_packets(Scenario& world, MachineId from, MachineId to) {
  world.world().network().path(from, to).largest_write = 1400;
}

void drop_large_packets_from(Scenario& world, MachineId sender) {
  for (const MachineId other : world.world().members()) drop_large_packets(world, sender, other);
}

// A client that has sent one request, so that it has a connection.
Client connected_client(Scenario& world, MachineId member) {
  Client client = world.client(member);
  client.get("any").expect_ok();
  return client;
}

// Writes one key every 100 ms, whatever the outcome.
void keep_writing(Scenario& world, Client& client, Duration span) {
  for (Duration passed{}; passed < span; passed += milliseconds(100)) {
    client.put("busy", std::to_string(world.world().scheduler().now().ns));
    world.run_for(milliseconds(100));
  }
}

TEST(LastingFaults, LeaderWhoseEntriesAreDroppedGivesWay) {
  Scenario world;
  const MachineId old = world.leader();
  Client other = world.client(world.follower());
  drop_large_packets_from(world, old);
  world.client(old).put("large", kLarge);
  world.run_for(seconds(4));
  EXPECT_NE(world.leader(), old);
  other.put("small", "1").expect_ok();
}

TEST(LastingFaults, PriorityDoesNotBringBackALeaderThatGaveWay) {
  constexpr MachineId kPreferred = 2;  // in the worlds with spares
  Scenario world(3, [](Plan& plan) { plan.replace_after = seconds(5); });
  world.run_for(seconds(20));
  ASSERT_EQ(world.leader(), kPreferred);
  drop_large_packets_from(world, kPreferred);
  world.client(kPreferred).put("large", kLarge);
  world.wait_for_other_leader(kPreferred);
  EXPECT_FALSE(world.run_until([&] { return world.world().leader() == kPreferred; }, seconds(500)));
  world.heal_network();
  EXPECT_TRUE(world.run_until([&] { return world.world().leader() == kPreferred; }, seconds(200)));
}

TEST(LastingFaults, LeaderThatGaveWayLeadsAgainIfOnlyItsLogCanWin) {
  Scenario world;
  const MachineId old = world.leader();
  const MachineId dead = world.follower(0);
  const MachineId alive = world.follower(1);
  const uint64_t term = world.world().observer().term();
  drop_large_packets_from(world, old);
  world.client(old).put("large", kLarge);
  world.run_for(milliseconds(2500));
  world.member(dead).kill();
  world.world().network().cut(old, alive);
  world.heal_network();
  EXPECT_TRUE(world.run_until([&] { return world.world().observer().term() > term; }, seconds(6)));
  EXPECT_EQ(world.leader(), old);
}

TEST(LastingFaults, LeaderThatGetsNoForwardedWritesGivesWay) {
  Scenario world;
  const MachineId old = world.leader();
  std::vector<Client> clients = {world.client(world.follower(0)), world.client(world.follower(1))};
  for (const MachineId other : world.world().members()) drop_large_packets(world, other, old);
  clients[0].put("large", kLarge + "0");
  world.run_for(seconds(10));
  EXPECT_EQ(world.leader(), old) << "one complaint may be the fault of the follower";
  clients[1].put("large", kLarge + "1");
  world.run_for(seconds(4));
  EXPECT_NE(world.leader(), old);
}

TEST(LastingFaults, LeaderWithAStuckApplyGivesWay) {
  Scenario world;
  const MachineId old = world.leader();
  Client other = world.client(world.follower());
  world.member(old).block_state(seconds(20));
  keep_writing(world, other, seconds(3));
  EXPECT_NE(world.leader(), old);
}

TEST(LastingFaults, NothingChangesWhileAllMembersApplyALargeDeleteOrShareAHangingDisk) {
  Scenario world;
  const uint64_t term = world.world().observer().term();
  for (const bool is_disk : {false, true}) {
    Client client = connected_client(world, world.follower());
    for (const MachineId machine : world.world().members()) {
      Member& member = world.member(machine);
      is_disk ? member.pace().stall_until(world.world().scheduler().now() + seconds(6))
              : member.block_state(seconds(6));
    }
    world.client(world.leader()).put("other", std::to_string(is_disk));
    client.put("a", std::to_string(is_disk)).expect_ok();
    world.run_for(seconds(5));
    EXPECT_EQ(world.world().observer().term(), term);
    EXPECT_TRUE(client.channel().connected());
  }
}

TEST(LastingFaults, ElectionsEndIfAllLinksAreEquallyNarrow) {
  Scenario world;
  std::vector<Client> clients = {world.client(1), world.client(2), world.client(3)};
  for (const MachineId from : world.world().members()) {
    for (const MachineId to : world.world().members()) world.world().network().path(from, to).bytes_per_second = 2000;
  }
  const auto elections_in = [&](int rounds) {
    const uint64_t before = world.world().observer().elections();
    for (int round = 0; round < rounds; ++round) {
      world.client(world.leader()).put("large", kLarge + std::to_string(world.world().scheduler().now().ns));
      world.run_for(seconds(6));
    }
    return world.world().observer().elections() - before;
  };
  EXPECT_LE(elections_in(15), 3U);
  EXPECT_EQ(elections_in(15), 0U);
}

TEST(LastingFaults, WriteThatWasForwardedToASilentLeaderGoesToTheNextAtOnce) {
  Scenario world;
  Client client = connected_client(world, world.follower());
  world.member(world.leader()).pause(seconds(10));
  const Instant paused = world.world().scheduler().now();
  client.put("a", "1").expect_ok();
  EXPECT_LT(world.world().scheduler().now() - paused, milliseconds(1300));
}

TEST(LastingFaults, CutOffMemberSendsAwayOnlyTheClientsThatNeedAQuorum) {
  Scenario world;
  const MachineId victim = world.follower();
  Client writer = connected_client(world, victim);
  Client reader = connected_client(world, victim);
  world.isolate(victim);
  world.run_for(milliseconds(1200));
  const Instant sent = world.world().scheduler().now();
  writer.put("a", "1").expect_failed();
  EXPECT_LT(world.world().scheduler().now() - sent, milliseconds(2300));
  world.run_for(milliseconds(600));
  EXPECT_FALSE(writer.channel().connected());
  reader.get_locally("a").expect_nothing();
  EXPECT_TRUE(reader.channel().connected());
  writer.get_locally("a").expect_failed();  // the port refuses
  world.run_for(milliseconds(2500));
  writer.get_locally("a").expect_nothing();
}

// No committed entry waits here, so only the state's silence shows the fault.
TEST(LastingFaults, CutOffMemberWithAStuckStateStillEndsItsCalls) {
  Scenario world;
  const MachineId victim = world.follower();
  Client client = connected_client(world, victim);
  world.run_for(milliseconds(500));
  world.isolate(victim);
  world.member(victim).block_state(seconds(30));
  const Instant sent = world.world().scheduler().now();
  client.put("a", "1").expect_unknown();
  EXPECT_LT(world.world().scheduler().now() - sent, seconds(7));
}

TEST(LastingFaults, MembersWithoutTheirDirectoriesAcknowledgeNothingAndKeepTheirState) {
  Scenario world;
  const MachineId first = world.leader();
  world.member(first).lose_directory(false);
  world.client(world.follower()).put("a", "1").expect_ok();
  world.run_for(seconds(3));
  ASSERT_NE(world.leader(), first);
  const MachineId second = world.leader();
  world.member(second).lose_directory(false);
  world.client(second).put("b", "1").expect_unknown();
  world.run_for(seconds(20));
  world.client(second).get_locally("a").expect_value("1");
  world.client(second).get_locally("b").expect_nothing();
}

TEST(LastingFaults, WithoutAnyQuorumALaterWriteStillWaitsForTheNextLeader) {
  Scenario world;
  const MachineId survivor = world.follower(0);
  const std::vector<MachineId> others = {world.leader(), world.follower(1)};
  for (const MachineId other : others) world.member(other).kill();
  for (int tenth = 0; tenth < 60; ++tenth) {
    world.client(survivor).get_locally("a").expect_nothing();  // no client was sent away, so the port stays open
    world.run_for(milliseconds(100));
  }
  Answer write = world.client(survivor).put("a", "1");
  write.expect_none_for(seconds(3));
  for (const MachineId other : others) world.member(other).start();
  write.expect_ok();
}

TEST(LastingFaults, FollowerWithAHangingDiskSendsItsClientsAwayWhenItFallsBehind) {
  Scenario world(3, [](Plan& plan) { plan.settings.inflight_messages = 4; });
  const MachineId victim = world.follower();
  Client writer = world.client(world.leader());
  Client watcher = connected_client(world, victim);
  watcher.watch({.begin = "busy"}).expect(verify::WatchMessage::Kind::Created);
  Session session = world.session({victim}, seconds(10));
  session.set_members({world.leader()});
  world.member(victim).pace().stall_until(world.world().scheduler().now() + seconds(30));
  keep_writing(world, writer, seconds(4));
  EXPECT_FALSE(watcher.channel().connected());
  EXPECT_EQ(session.client().server(), world.leader());
  session.create("/n").expect_ok();
}

}  // namespace
}  // namespace witan::sim::lasting_faults_test
