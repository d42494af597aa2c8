// Scenarios about leases that end too early or too late, or that leave keys.
#include <gtest/gtest.h>

#include <algorithm>

#include "simulation/sim/testing/scenario.h"

namespace witan::sim {
namespace {

constexpr const char* kNoLease = "etcdserver: requested lease not found";

// etcd #15247: the disk of a leader hung, and another member became leader. The old leader continued to expire leases
// without receiving their renewals, and the new leader executed its forwarded revocations.
TEST(Leases, ADeposedLeaderWithAHangingDiskExpiresNoLease) {
  Scenario world;
  const MachineId old = world.leader();
  Client client = world.client(world.follower());
  client.lease(1, 3);
  client.put("a", "1", 1).expect_ok();
  world.member(old).pace().stall_until(world.world().scheduler().now() + seconds(15));
  client.put("a", "2", 1).expect_ok();  // the old leader's disk hangs only if there is something to write
  world.wait_for_other_leader(old);
  world.run_for(seconds(20));
  EXPECT_TRUE(world.lease_exists(1));
  client.get("a").expect_value("2");
}

TEST(Leases, ALeaderThatTransferredLeadershipExpiresNoLease) {
  Scenario world;
  const MachineId old = world.leader();
  const MachineId next = world.follower();
  Client client = world.client(next);
  client.lease(1, 3);
  client.put("a", "1", 1).expect_ok();
  world.transfer_leadership(next);
  world.run_for(seconds(10));
  EXPECT_TRUE(world.lease_exists(1));
  // A former leader that was isolated must not expire leases after its return, either.
  world.isolate(next);
  world.wait_for_other_leader(next);
  Client elsewhere = world.client(old);
  elsewhere.lease(2, 3);
  world.run_for(seconds(6));
  world.heal_network();
  world.run_for(seconds(6));
  EXPECT_TRUE(world.lease_exists(2));
}

// etcd #9888, #9395, #13491: each new leader restarted every lease with its full TTL, so a lease without renewals
// outlived its TTL if the leader changed often.
TEST(Leases, LeaderChangesDoNotKeepALeaseAlive) {
  Scenario world;
  Client client = world.client(world.leader());
  client.lease(1, 20).abandon();
  const Instant granted = world.world().scheduler().now();
  for (int i = 0; i < 6 && world.lease_exists(1); ++i) {
    // Shorter than the lease, and longer than a lease that begins from a checkpoint: it has at most 10 s left, and ends
    // up to 2 s late.
    world.run_for(seconds(13));
    world.transfer_leadership(world.follower());
  }
  ASSERT_FALSE(world.lease_exists(1));
  const Instant ended = world.world().observer().lease_ends().at(1).when;
  EXPECT_GE(ended - granted, seconds(19));
  EXPECT_LE(ended - granted, seconds(32)) << "new leaders restarted the lease";
}

// Seed 7003287: the only lease expired while the leader tried to transfer its leadership and rejected all proposals.
// After the transfer had failed, no timer proposed the end of the lease again.
TEST(Leases, AFailedLeadershipTransferOnlyDelaysAnExpiry) {
  Scenario world;
  const MachineId leader = world.leader();
  Client client = world.client(leader);
  client.lease(1, 3).abandon();
  const MachineId successor = world.follower();
  world.run_for(milliseconds(2500));
  world.isolate(successor);
  Answer handed_over =
      client.rpc("/etcdserverpb.Maintenance/MoveLeader", etcd::encode_move_leader(world.member(successor).id()));
  world.run_for(milliseconds(700));
  EXPECT_TRUE(world.lease_exists(1)) << "the lease ended before the transfer began";
  EXPECT_TRUE(world.run_until([&] { return !world.lease_exists(1); }, seconds(8)));
  EXPECT_EQ(world.leader(), leader);
  handed_over.expect_unknown();
}

// Core L3c: no leader stays for half of the TTL.
TEST(Leases, ALeaseExpiresDespiteFrequentLeaderChanges) {
  Scenario world;
  Client client = world.client(world.leader());
  client.lease(1, 20).abandon();
  for (int i = 0; i < 20 && world.lease_exists(1); ++i) {
    world.run_for(seconds(3));
    world.transfer_leadership(world.follower());
  }
  EXPECT_FALSE(world.lease_exists(1)) << "a lease of 20 s still exists a minute after its client stopped renewing it";
}

// ZooKeeper 1049: when many sessions expired at once, the pings of other sessions waited until these sessions expired,
// too.
TEST(Leases, ManyExpiriesDoNotDelayRenewals) {
  Scenario world;
  Client client = world.client(world.follower(0));
  Client crowd = world.client(world.follower(1));
  client.lease(1, 3);
  client.put("a", "1", 1).expect_ok();
  constexpr int64_t kCrowd = 400;
  std::vector<Answer> answers;
  for (int64_t id = 1001; id <= 1000 + kCrowd; ++id) answers.push_back(crowd.grant(id, 4));
  for (Answer& answer : answers) answer.expect_ok();
  answers.clear();
  for (int64_t id = 1001; id <= 1000 + kCrowd; ++id) {
    for (const char* key : {"x", "y", "z"}) {
      const std::string name = key + std::to_string(id);
      answers.push_back(crowd.put(name, name, id));
    }
  }
  for (Answer& answer : answers) answer.expect_ok();
  EXPECT_TRUE(world.run_until([&] { return world.world().observer().lease_ends().size() == kCrowd; }, seconds(15)));
  world.run_for(seconds(5));
  EXPECT_TRUE(world.lease_exists(1));
  const verify::LeaseHistory& lease = world.world().history().leases.front();
  for (const verify::Renewal& renewal : lease.renewals) {
    if (!renewal.acknowledged) continue;  // the last one may still be in progress
    EXPECT_LT(renewal.returned - renewal.sent, milliseconds(200));
  }
  client.get("x1001").expect_nothing();
}

// ZooKeeper 2355, 3144, 3145, 3471, Keeper #65198: a session ended while a node was created for it, and the node was
// never deleted. The test puts keys through all members while the lease is revoked.
TEST(Leases, NoKeyIsAttachedToAnEndedLease) {
  for (uint64_t seed = 1; seed <= 10; ++seed) {
    Scenario world(3, [&](Plan& plan) { plan.seed = seed; });
    std::vector<Client> clients;
    for (const MachineId machine : world.world().members()) clients.push_back(world.client(machine));
    clients[0].grant(1, 600).expect_ok();
    std::vector<Answer> answers;
    for (int i = 0; i < 30; ++i) {
      if (i == 15) clients[1].revoke(1);
      for (size_t c = 0; c < clients.size(); ++c) {
        const std::string key = std::to_string(c) + "/" + std::to_string(i);
        answers.push_back(clients[c].put(key, key, 1));
      }
      world.run_for(std::chrono::microseconds(300));
    }
    EXPECT_TRUE(world.run_until(
        [&] { return std::ranges::all_of(answers, [](const Answer& answer) { return answer.arrived(); }); }));
    EXPECT_FALSE(world.lease_exists(1));
    answers.front().expect_ok();
    clients[0].put("late", "late", 1).expect_error(kNoLease);
    Answer left = clients[2].call(verify::Range{.begin = "0", .end = "9"});
    left.expect_nothing();
  }
}

// Core L4a: the end of a lease with many keys needs many entries. The leader fails before the last one. LeaseRevoke is
// answered after the last key is deleted, and keys that other clients have written since then stay.
TEST(Leases, TheEndOfALargeLeaseContinuesAfterALeaderFailure) {
  Scenario world(3, [](Plan& plan) { plan.settings.lease_keys_at_once = 1; });
  Client client = world.client(world.follower());
  client.grant(1, 600).expect_ok();
  std::vector<Answer> answers;
  constexpr int kKeys = 300;
  for (int i = 0; i < kKeys; ++i) {
    const std::string key = "k" + std::to_string(1000 + i);
    answers.push_back(client.put(key, key, 1));
  }
  for (Answer& answer : answers) answer.expect_ok();
  const MachineId old = world.leader();
  const auto& observer = world.world().observer();
  const auto emptied = [&observer] { return observer.lease_ends().at(1).emptied; };
  Answer revoked = client.revoke(1);
  ASSERT_TRUE(world.run_until([&] { return !world.lease_exists(1); }));
  client.put("k1299", "mine").expect_ok();
  client.put("late", "late", 1).expect_error(kNoLease);
  ASSERT_TRUE(world.run_until([&] { return observer.lease_end_revisions().size() > 50; }));
  world.member(old).kill();
  world.wait_for_other_leader(old);
  EXPECT_EQ(emptied(), Instant::never()) << "the lease was empty before the next leader was elected";
  EXPECT_FALSE(revoked.arrived());
  revoked.expect_ok();
  EXPECT_LE(emptied(), world.world().scheduler().now());
  client.call(verify::Range{.begin = "k", .end = "l"}).expect_value("mine");
}

// etcd #11456 (Jepsen): a client received a lock although its lease, and with it its place in the queue, had ended
// while it waited.
TEST(Leases, ALockIsNotGrantedAfterTheWaitersLeaseHasEnded) {
  Scenario world;
  Client first = world.client(world.follower(0));
  Client second = world.client(world.follower(1));
  Client third = world.client(world.leader());
  first.grant(1, 600).expect_ok();
  second.grant(2, 600).expect_ok();
  third.grant(3, 600).expect_ok();
  const etcd::Held held = etcd::decode_lock(first.lock("lock/x", 1).message());
  Answer waits = second.lock("lock/x", 2);
  waits.expect_none_for(seconds(1));
  Answer behind = third.lock("lock/x", 3);
  behind.expect_none_for(seconds(1));
  first.revoke(2).expect_ok();
  world.run_for(seconds(1));
  first.unlock(held.key).expect_ok();
  waits.expect_error("mutex: session is expired");
  behind.expect_ok();
}

}  // namespace
}  // namespace witan::sim
