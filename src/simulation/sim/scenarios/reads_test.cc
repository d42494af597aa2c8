// Scenarios: reads that could be stale.
#include <gtest/gtest.h>

#include "simulation/sim/testing/scenario.h"

namespace witan::sim {
namespace {

constexpr const char* kCompacted = "etcdserver: mvcc: required revision has been compacted";

verify::Txn write_and_read_at(const std::string& key, const std::string& value, int64_t revision) {
  verify::Txn txn;
  txn.when.push_back({.key = key, .target = verify::Compare::Target::Version, .number = 0, .text = {}});
  txn.then.emplace_back(verify::Put{.key = key, .value = value});
  txn.then.emplace_back(verify::Range{.begin = "fill/0", .end = {}, .revision = revision});
  return txn;
}

// An isolated leader that does not know its successor must not answer linearizable reads.
TEST(Reads, ADeposedLeaderReturnsNoStaleData) {
  Scenario world;
  const MachineId old = world.leader();
  Client here = world.client(old);
  here.put("a", "old").expect_ok();
  world.isolate(old);
  here.get("a").expect_none_for(milliseconds(500));
  const MachineId next = world.wait_for_other_leader(old);
  world.client(next).put("a", "new").expect_ok();
  Answer read = here.get("a");
  read.expect_none_for(milliseconds(500));    // a longer wait would end the read (core G4)
  here.get_locally("a").expect_value("old");  // serializable reads may be stale
  world.heal_network();
  read.expect_value("new");
}

// etcd #20418: a leader is paused after it has asked its followers to confirm a read. Meanwhile another leader is
// elected and writes. When the old leader continues, a read in its inbox must not be answered from the old state.
TEST(Reads, APausedLeaderReturnsNoStaleData) {
  for (uint64_t seed = 1; seed <= 20; ++seed) {
    Scenario world(3, [&](Plan& plan) { plan.seed = seed; });
    const MachineId old = world.leader();
    const MachineId other = world.follower();
    Client early = world.client(old);
    Client late = world.client(old);
    Client there = world.client(other);
    early.put("a", "old").expect_ok();
    late.get("a").expect_value("old");
    world.partition_one_way(world.follower(0), old);
    world.partition_one_way(world.follower(1), old);
    early.get("a").expect_none_for(milliseconds(5));
    world.member(old).pause(seconds(5));
    world.wait_for_other_leader(old);
    there.put("a", "new").expect_ok();
    Answer read = late.get("a");
    world.heal_network();
    read.expect_none_for(milliseconds(100));
    world.member(old).end_pause();
    read.expect_value("new");
  }
}

// The core of etcd #20418: heartbeat answers for an old read reach the old leader after a new read, and before any
// message about its successor. `voter` had sent its answer before it voted for `next`. The old read came from a client
// of the leader, or of `voter`.
TEST(Reads, AnswersToAnOldHeartbeatConfirmNoNewRead) {
  for (const bool forwarded : {false, true}) {
    Scenario world(3, [](Plan& plan) {
      plan.network.least_delay = milliseconds(5);
      plan.network.most_delay = milliseconds(5);
      plan.network.late_per_mille = 0;
    });
    const MachineId old = world.leader();
    const MachineId next = world.follower(0);
    const MachineId voter = world.follower(1);
    Client early = world.client(forwarded ? voter : old);
    Client late = world.client(old);
    Client there = world.client(next);
    there.put("a", "old").expect_ok();
    early.get("a").expect_value("old");
    late.get("a").expect_value("old");
    early.get("a");
    // The heartbeat for the old read is in transit to the followers, or has arrived there.
    world.run_for(milliseconds(forwarded ? 17 : 12));
    world.partition_one_way(next, old);
    world.partition_one_way(voter, old);
    world.run_for(milliseconds(10));
    late.rpc("/etcdserverpb.Maintenance/MoveLeader", etcd::encode_move_leader(world.member(next).id()));
    ASSERT_TRUE(world.run_until([&] { return world.world().leader() == next; }, milliseconds(500)));
    there.put("a", "new").expect_ok();
    Answer read = late.get("a");
    read.expect_none_for(milliseconds(7));
    world.world().network().unblock(voter, old);
    world.run_for(milliseconds(50));
    world.heal_network();
    read.expect_value("new");
  }
}

// etcd #21385: a new leader answered a read before it knew the commit index. Here `next` has a write that was
// acknowledged by another member, does not know that the write is committed, and reaches no other member.
TEST(Reads, ANewLeaderServesReadsOnlyAfterItsFirstCommit) {
  for (uint64_t seed = 1; seed <= 10; ++seed) {
    Scenario world(3, [&](Plan& plan) { plan.seed = seed; });
    const MachineId old = world.leader();
    const MachineId x = world.follower(0);
    const MachineId y = world.follower(1);
    Client client = world.client(old);
    client.put("a", "old").expect_ok();
    client.put("a", "new").expect_ok();
    world.member(old).lose_power();
    const MachineId next = world.wait_for_other_leader(old);
    const MachineId rest = next == x ? y : x;
    world.partition({next}, {rest});
    Answer read = world.client(next).get("a");
    read.expect_none_for(milliseconds(300));
    world.heal_network();
    world.bring_back(old);
    read.expect_value("new");
  }
}

// etcd #18667, #21432: a transaction that reads a compacted revision failed only on the members that had already
// removed the revision. Here the state of one member is far behind when the transaction is logged, and the result must
// be the same.
TEST(Reads, ATransactionAtACompactedRevisionHasOneResultOnAllMembers) {
  Scenario world;
  Client client = world.client(world.leader());
  client.fill(30);
  const int64_t revision = client.put("fill/0", "kept").revision();
  const MachineId slow = world.follower();
  world.member(slow).block_state(seconds(2));
  client.compact(revision).expect_ok();
  client.call(write_and_read_at("b", "never", revision - 1)).expect_error(kCompacted);
  client.call(write_and_read_at("c", "written", revision)).expect_ok();
  world.wait_for(slow);
  for (const MachineId machine : world.world().members()) {
    Client local = world.client(machine);
    local.get_locally("b").expect_nothing();
    local.get_locally("c").expect_value("written");
    local.get_at("fill/0", revision - 1).expect_error(kCompacted);
    local.get_at("fill/0", revision).expect_value("kept");
  }
}

// The same if one member received a snapshot and the others applied the log.
TEST(Reads, CompactedRevisionsAreTheSameAfterASnapshot) {
  Scenario world(3, [](Plan& plan) {
    plan.settings.snapshot_entries = 10;
    plan.settings.keep_entries = 0;
    plan.settings.inflight_messages = 1;
    plan.settings.append_bytes = 1;
  });
  const MachineId late = world.follower();
  Client client = world.client(world.leader());
  client.fill(5);
  world.isolate(late);
  client.fill(40);
  const int64_t revision = client.put("fill/0", "kept").revision();
  client.compact(revision).expect_ok();
  client.fill(20, "more/");
  world.heal_network();
  client.call(write_and_read_at("b", "never", revision - 1)).expect_error(kCompacted);
  client.call(write_and_read_at("c", "written", revision)).expect_ok();
  world.wait_for(late);
  EXPECT_GT(world.world().observer().snapshots_installed(), 0U);
  world.client(late).get_at("fill/0", revision - 1).expect_error(kCompacted);
  world.client(late).get_at("fill/0", revision).expect_value("kept");
  world.client(late).get_locally("b").expect_nothing();
}

}  // namespace
}  // namespace witan::sim
