// Scenarios: ZooKeeper sessions during leader failures, moves between members, and mass reconnects.
#include <gtest/gtest.h>

#include <algorithm>

#include "simulation/sim/testing/scenario.h"

namespace witan::sim {
namespace {

using verify::ZnodeError;

size_t expiries(Scenario& world) { return world.world().observer().lease_ends().size(); }

// Core L3: the session's member stays up. The leader, which has the session's deadline, fails.
TEST(Sessions, ASessionSurvivesTheDeathOfItsMembersLeader) {
  Scenario world;
  const MachineId old = world.leader();
  Session session = world.session({world.follower()}, milliseconds(2500));
  session.create("/n").expect_ok();
  session.create("/n/mine", true).expect_ok();
  world.member(old).lose_power();
  world.wait_for_other_leader(old);
  world.run_for(seconds(15));
  EXPECT_EQ(expiries(world), 0U);
  session.sync().expect_ok();
  EXPECT_EQ(session.exists("/n/mine").expect_ok().reply().stat->owner, session.id());
  session.create("/n/more", true).expect_ok();
}

// Core L5: the session continues on another member while a request through the old member is still in transit. The late
// request is refused.
TEST(Sessions, ACreateThatIsOvertakenByAMoveOfItsSessionIsRefused) {
  Scenario world;
  const MachineId leader = world.leader();
  const MachineId old = world.follower(0);
  const MachineId next = world.follower(1);
  Session session = world.session({old}, seconds(10));
  session.create("/n").expect_ok();
  world.partition_one_way(old, leader);
  ZnodeAnswer late = session.create("/n/late", true);
  world.run_for(milliseconds(20));
  session.set_members({next});
  session.client().reconnect();
  late.expect_lost();
  ASSERT_TRUE(world.run_until([&] { return session.client().connected(); }));
  EXPECT_EQ(session.client().server(), next);
  world.heal_network();
  world.run_for(seconds(2));
  session.sync().expect_ok();
  session.exists("/n/late").expect(ZnodeError::NoNode);
  session.create("/n/late", true).expect_ok();
  const auto& log = world.world().observer().session_log();
  const auto refused = std::ranges::count_if(log, [](const verify::SessionEntry& entry) {
    return entry.what == verify::SessionEntry::What::Write && !entry.changed;
  });
  EXPECT_EQ(refused, 1) << "the late create never reached the log, so the scenario tests nothing";
}

// etcd #15247, for sessions: the deadlines of a leader with a stalled disk continue to run without renewals.
TEST(Sessions, ADeposedLeaderEndsNone) {
  Scenario world;
  const MachineId old = world.leader();
  Session session = world.session({world.follower()}, seconds(2));
  session.create("/n").expect_ok();
  session.create("/n/mine", true).expect_ok();
  world.member(old).pace().stall_until(world.world().scheduler().now() + seconds(15));
  session.create("/n/something", true);  // gives the leader something to write
  world.wait_for_other_leader(old);
  world.run_for(seconds(20));
  EXPECT_EQ(expiries(world), 0U);
  session.sync().expect_ok();
  session.exists("/n/mine").expect_ok();
}

// Seed 20000071: a late ping was answered because of another session's renewal, while the leader was about to end the
// session of the ping.
TEST(Sessions, APingThatWasHeldUpIsAnsweredByTheLeaderOnly) {
  size_t ended = 0;
  for (Duration late = milliseconds(2500); late < milliseconds(2700); late += milliseconds(5)) {
    Scenario world(1, [](Plan& plan) { plan.machines.disk_time = milliseconds(20); });
    Session lively = world.session({1}, seconds(6));
    Session silent = world.session({1}, milliseconds(1500));
    lively.create("/n").expect_ok();
    silent.watch("/n", false).expect_ok();  // events keep arriving on its connection
    world.partition_one_way(silent.client().machine(), 1);
    world.world().scheduler().after(late, [&world] { world.heal_network(); });
    for (int i = 0; i < 100; ++i) {
      lively.set("/n").expect_ok();
      world.run_for(milliseconds(40));
    }
    ended += expiries(world);
  }
  EXPECT_GT(ended, 0U) << "the ping never came too late";
  EXPECT_LT(ended, 40U) << "the ping always came too late";
}

// ZooKeeper 1049: pings were delayed by the work of many sessions. Here all sessions are on one member, which dies.
TEST(Sessions, ACrowdThatReconnectsAtOnceLosesNobody) {
  Scenario world;
  const MachineId home = world.leader();
  constexpr size_t kCrowd = 2000;
  std::vector<Session> crowd;
  for (size_t i = 0; i < kCrowd; ++i) crowd.push_back(world.session({home}, seconds(6)));
  crowd.front().create("/n").expect_ok();
  std::vector<MachineId> others;
  for (const MachineId machine : world.world().members()) {
    if (machine != home) others.push_back(machine);
  }
  for (Session& session : crowd) session.set_members(others);
  world.member(home).kill();
  EXPECT_TRUE(world.run_until([&] {
    return std::ranges::all_of(crowd, [](Session& session) { return session.client().connected(); });
  })) << "a session did not reconnect";
  world.run_for(seconds(15));
  EXPECT_EQ(expiries(world), 0U);
  for (Session& session : crowd) EXPECT_TRUE(session.client().connected());
}

// The nodes of an expired session are deleted together, and watches on them fire.
TEST(Sessions, AnAbandonedSessionTakesItsNodesWithIt) {
  Scenario world;
  Session mortal = world.session({world.follower(0)}, seconds(1));
  Session observer = world.session({world.follower(1)}, seconds(4));
  mortal.create("/n").expect_ok();
  mortal.create("/n/a", true).expect_ok();
  mortal.create("/n/b", true).expect_ok();
  observer.sync().expect_ok();
  size_t deaths = 0;
  observer.client().on_event([&](const verify::ZnodeEvent& event) {
    if (event.type == verify::ZnodeEvent::Type::Deleted) ++deaths;
  });
  observer.exists("/n/a", true).expect_ok();
  observer.exists("/n/b", true).expect_ok();
  mortal.client().abandon();
  EXPECT_TRUE(world.run_until([&] { return deaths == 2; }, seconds(10)));
  EXPECT_EQ(expiries(world), 1U);
}

// Core L5: as above, but the session is closed before its late create arrives.
TEST(Sessions, ACreateThatComesAfterTheEndOfItsSessionIsRefused) {
  Scenario world;
  const MachineId leader = world.leader();
  const MachineId old = world.follower(0);
  const MachineId next = world.follower(1);
  Session session = world.session({old}, seconds(10));
  Session observer = world.session({next}, seconds(10));
  session.create("/n").expect_ok();
  session.create("/n/mine", true).expect_ok();
  const int64_t id = session.id();
  world.partition_one_way(old, leader);
  session.create("/n/late", true);
  world.run_for(milliseconds(20));
  session.set_members({next});
  session.client().reconnect();
  ASSERT_TRUE(world.run_until([&] { return session.client().connected() && session.client().server() == next; }));
  bool closed = false;
  session.client().close([&] { closed = true; });
  ASSERT_TRUE(world.run_until([&] { return closed; }));
  world.heal_network();
  world.run_for(seconds(2));
  observer.sync().expect_ok();
  observer.exists("/n/late").expect(ZnodeError::NoNode);
  observer.exists("/n/mine").expect(ZnodeError::NoNode);
  const auto& log = world.world().observer().session_log();
  const auto end = std::ranges::find_if(log, [id](const verify::SessionEntry& entry) {
    return entry.what == verify::SessionEntry::What::End && entry.session == id;
  });
  const auto late = std::ranges::find_if(log, [id](const verify::SessionEntry& entry) {
    return entry.what == verify::SessionEntry::What::Write && entry.session == id && !entry.changed;
  });
  ASSERT_TRUE(end != log.end());
  EXPECT_LT(end - log.begin(), late - log.begin());
  EXPECT_TRUE(late != log.end()) << "the late create never reached the log, so the scenario tests nothing";
}

// Seed 200: the batch at the compacted revision has no previous values. A persistent watch that was set again there
// received NodeCreated instead of NodeDataChanged.
TEST(Sessions, WhatAWatchMissedIsToldAsItWasAlsoWhereHistoryBegins) {
  Scenario world;
  const MachineId home = world.follower(0);
  const MachineId other = world.leader();
  Session session = world.session({home}, seconds(20));
  Session writer = world.session({other}, seconds(20));
  session.create("/n").expect_ok();
  session.create("/n/a").expect_ok();
  std::vector<verify::ZnodeEvent> told;
  session.client().on_event([&](const verify::ZnodeEvent& event) { told.push_back(event); });
  session.watch("/n", true).expect_ok();
  world.member(home).kill();
  const int64_t revision = writer.set("/n/a").expect_ok().reply().zxid;
  world.client(other).compact(revision).expect_ok();
  world.bring_back(home);
  ASSERT_TRUE(world.run_until([&] { return session.client().connected() && !told.empty(); }));
  session.sync().expect_ok();
  ASSERT_EQ(told.size(), 1U);
  EXPECT_EQ(told[0].type, verify::ZnodeEvent::Type::DataChanged);
  EXPECT_EQ(told[0].path, "/n/a");
  EXPECT_EQ(told[0].zxid, revision);
}

TEST(Sessions, AReadSeesEarlierWritesOfItsSession) {
  Scenario world;
  Session session = world.session({world.follower()}, seconds(4));
  session.create("/n").expect_ok();
  for (int i = 0; i < 20; ++i) {
    const std::string path = "/n/" + std::to_string(i);
    session.create(path);
    session.exists(path).expect_ok();
  }
}

// A one-shot watch whose client is disconnected when the node changes.
TEST(Sessions, AWatchThatIsSetAgainReportsAMissedChange) {
  Scenario world;
  const MachineId home = world.follower(0);
  Session session = world.session({home}, seconds(20));
  Session writer = world.session({world.leader()}, seconds(20));
  session.create("/n").expect_ok();
  session.create("/n/a").expect_ok();
  std::vector<verify::ZnodeEvent> told;
  session.client().on_event([&](const verify::ZnodeEvent& event) { told.push_back(event); });
  session.exists("/n/a", true).expect_ok();
  world.member(home).kill();
  writer.set("/n/a").expect_ok();
  world.bring_back(home);
  EXPECT_TRUE(world.run_until([&] { return !told.empty(); }, seconds(30)));
  writer.set("/n/a").expect_ok();
  session.sync().expect_ok();
  EXPECT_EQ(told.size(), 1U) << "a one-shot watch fires once";
}

}  // namespace
}  // namespace witan::sim
