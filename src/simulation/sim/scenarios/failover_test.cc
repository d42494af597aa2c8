// Scenarios with clients whose member still forwards requests to a failed leader.
#include <gtest/gtest.h>

#include "simulation/sim/testing/scenario.h"

namespace witan::sim {
namespace {

// Core P2: the member forwards the write again as soon as the old leader has certainly not committed it.
TEST(Failover, AWriteForwardedToAKilledLeaderIsForwardedToTheNext) {
  Scenario world;
  const MachineId old = world.leader();
  const MachineId other = world.follower();
  Client client = world.client(other);
  client.put("a", "1").expect_ok();
  world.member(old).kill();
  Answer late = client.put("a", "2");
  EXPECT_TRUE(world.run_until([&] { return late.arrived(); }, seconds(5)))
      << "the write still waits for the killed leader";
  late.expect_ok();
  client.get("a").expect_value("2");
}

// The same if the connection to the old leader is not closed.
TEST(Failover, AWriteForwardedToAnIsolatedLeaderIsForwardedToTheNext) {
  Scenario world;
  const MachineId old = world.leader();
  const MachineId other = world.follower();
  Client client = world.client(other);
  client.put("a", "1").expect_ok();
  world.isolate(old);
  Answer late = client.put("a", "2");
  EXPECT_TRUE(world.run_until([&] { return late.arrived(); }, seconds(6)));
  late.expect_ok();
  client.get("a").expect_value("2");
}

// Core E1: the connections of a dead process close, and its machine refuses new ones.
TEST(Failover, AKilledLeaderIsReplacedWithinAnElectionTimeout) {
  Scenario world;
  constexpr int kRounds = 10;
  Duration without_leader{};
  for (int round = 0; round < kRounds; ++round) {
    const MachineId old = world.leader();
    world.run_for(seconds(3));
    const Instant death = world.world().scheduler().now();
    world.member(old).kill();
    world.wait_for_other_leader(old);
    without_leader += world.world().scheduler().now() - death;
    world.bring_back(old);
  }
  EXPECT_LT(without_leader / kRounds, milliseconds(80));
}

// A leader that refuses connections of a single follower looks like a dead leader to this follower, but not to the
// other members.
TEST(Failover, AFollowerThatAloneLostTheLeaderDoesNotDeposeIt) {
  Scenario world;
  const MachineId leader = world.leader();
  const MachineId refused = world.follower(0);
  Client client = world.client(world.follower(1));
  client.put("a", "1").expect_ok();
  const auto term = world.world().observer().ledger().highest().term;
  world.world().network().refuse(leader, refused);
  for (int second = 0; second < 5; ++second) {
    world.run_for(seconds(1));
    client.fill(1);
    EXPECT_EQ(world.leader(), leader);
  }
  world.heal_network();
  world.wait_for(refused);
  client.fill(1);
  EXPECT_EQ(world.world().observer().ledger().highest().term, term);
}

// Core P2: the leader continues, and reports the last entry that it received before the connection broke.
TEST(Failover, AWriteOnABrokenPeerConnectionIsForwardedAgain) {
  Scenario world;
  const MachineId leader = world.leader();
  const MachineId other = world.follower();
  Client client = world.client(other);
  client.put("a", "1").expect_ok();
  world.partition_one_way(other, leader);
  Answer late = client.put("a", "2");
  world.run_for(milliseconds(20));
  world.world().network().cut(other, leader);
  world.heal_network();
  EXPECT_TRUE(world.run_until([&] { return late.arrived(); }, milliseconds(500)));
  late.expect_ok();
  client.get("a").expect_value("2");
  EXPECT_EQ(world.leader(), leader);
}

// The same if the leader has received the write, and only the answer was lost: the write is applied once.
TEST(Failover, AWriteWithALostAnswerIsAppliedOnce) {
  Scenario world;
  const MachineId leader = world.leader();
  const MachineId other = world.follower();
  Client client = world.client(other);
  const int64_t before = client.put("a", "1").revision();
  world.partition_one_way(leader, other);
  Answer late = client.put("a", "2");
  world.run_for(milliseconds(20));
  world.world().network().cut(other, leader);
  world.heal_network();
  EXPECT_TRUE(world.run_until([&] { return late.arrived(); }, milliseconds(500)));
  EXPECT_EQ(late.revision(), before + 1);
  world.run_for(seconds(1));
  EXPECT_EQ(client.put("a", "3").revision(), before + 2);
}

TEST(Failover, ASessionThatReconnectsInTimeSurvivesALeaderFailure) {
  Scenario world;
  const MachineId old = world.leader();
  Session session = world.session({old}, seconds(4));
  session.create("/n").expect_ok();
  session.create("/n/mine", true).expect_ok();
  session.set_members({world.follower(0), world.follower(1)});
  world.member(old).kill();
  session.client().reconnect();
  EXPECT_TRUE(world.run_until([&] { return session.client().connected() && session.client().server() != old; },
                              milliseconds(3900)));
  session.exists("/n/mine").expect_ok();
  EXPECT_EQ(world.world().observer().lease_ends().size(), 0U);
}

// Core P6. The unlock would otherwise delete the key of a lock that the same lease has taken later.
TEST(Failover, AnUnlockThatHasTimedOutDoesNotReleaseALaterLock) {
  Scenario world;
  const MachineId lonely = world.follower();
  Client impatient = world.client(lonely);
  Client patient = world.client(lonely);
  Client other = world.client(world.leader());
  impatient.put("lock", "first").expect_ok();
  world.isolate(lonely);
  world.run_for(seconds(3));
  Answer kept = patient.put("kept", "1");
  impatient.patience(milliseconds(500)).erase("lock").expect_unknown();
  other.put("lock", "second").expect_ok();
  world.run_for(milliseconds(100));
  world.heal_network();
  kept.expect_ok();
  world.run_for(seconds(1));
  other.get("lock").expect_value("second");
}

}  // namespace
}  // namespace witan::sim
