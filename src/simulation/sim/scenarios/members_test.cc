// Scenarios about membership changes.
#include <gtest/gtest.h>

#include <map>

#include "simulation/sim/testing/scenario.h"

namespace witan::sim {
namespace {

// Seed 10150: the leader had removed all entries from memory and requested one entry too many from its disk. The read
// failed, and there was no snapshot to send instead.
TEST(Members, AFollowerReceivesEntriesThatAreOnlyOnTheLeadersDisk) {
  Scenario world(3, [](Plan& plan) {
    plan.settings.tail_bytes = 1;
    plan.settings.snapshot_entries = 100'000;
  });
  const MachineId late = world.follower();
  Client client = world.client(world.leader());
  world.member(late).kill();
  client.fill(30);
  client.put("a", "1").expect_ok();
  world.member(late).start();
  world.wait_for(late);
  world.client(late).get_locally("a").expect_value("1");
}

// Seeds 9004773 and 9005056: a leader that did not know the log of a follower sent all entries again in each interval,
// so that a slow connection stayed full.
TEST(Members, AMemberWithASlowConnectionCatchesUp) {
  Scenario world(3, [](Plan& plan) {
    plan.network = {
        .least_delay = milliseconds(1), .most_delay = milliseconds(20), .buffer_bytes = 100, .largest_chunk = 100};
    plan.settings.snapshot_entries = 100'000;
  });
  const MachineId late = world.follower();
  const MachineId successor = world.follower(1);
  Client client = world.client(successor);
  client.put("a", "1").expect_ok();
  world.member(late).kill();
  client.fill(400);
  world.transfer_leadership(successor);
  world.member(late).start();
  client.fill(100);
  world.wait_for(late);
}

// Seed 1409: a member had the uncommitted removal of another member in its log and refused the other's connections. The
// other member had become leader and was the only one that could truncate the removal.
TEST(Members, AnUncommittedRemovalDoesNotBlockTheMember) {
  Scenario world(4);
  const MachineId old = world.leader();
  const std::vector<MachineId> others{world.follower(0), world.follower(1), world.follower(2)};
  Client client = world.client(old);
  client.put("a", "1").expect_ok();
  Answer removal = client.remove_member(world.member(others[0]).id());
  ASSERT_TRUE(world.run_until([&] { return !world.world().observer().settled(); }));
  world.isolate(old);
  removal.expect_unknown();
  world.wait_for_other_leader(old);
  world.transfer_leadership(others[0]);
  world.heal_network();
  world.wait_for(old);
  world.client(old).get("a").expect_value("1");
}

std::map<uint64_t, bool> told_by(Scenario& world, MachineId machine) {
  std::map<uint64_t, bool> out;  // id, learner
  Answer answer = world.client(machine).rpc("/etcdserverpb.Cluster/MemberList", etcd::encode_member_list(false));
  for (const etcd::MemberItem& item : etcd::decode_members(answer.message())) out[item.id] = item.learner;
  return out;
}

// etcd #19557, #20967: the member list was stored in two places, which differed after a restart from a snapshot, so
// that removed members returned. Here all members restart several times, from snapshots and from logs.
TEST(Members, AllMembersReportTheSameMemberListAfterRestarts) {
  Scenario world(3, [](Plan& plan) {
    plan.settings.snapshot_entries = 10;
    plan.settings.keep_entries = 0;
  });
  const MachineId gone = world.follower(0);
  const uint64_t gone_id = world.member(gone).id();
  Client client = world.client(world.follower(1));
  client.fill(15);
  const MachineId added = world.join(client);
  client.fill(5);
  client.rpc("/etcdserverpb.Cluster/MemberPromote", etcd::encode_member_id(world.member(added).id())).expect_ok();
  client.remove_member(gone_id).expect_ok();
  world.world().stop_for_good(gone);
  for (const size_t puts : {size_t{0}, size_t{15}, size_t{3}}) {
    world.client(world.leader()).fill(puts);
    for (const MachineId machine : world.world().members()) {
      world.member(machine).kill();
      world.bring_back(machine);
      const auto list = told_by(world, machine);
      EXPECT_EQ(list.size(), 3U);
      EXPECT_FALSE(list.contains(gone_id));
      EXPECT_TRUE(list.contains(world.member(added).id()));
      for (const auto& [id, learner] : list) EXPECT_FALSE(learner);
    }
  }
  world.lose_all_power();
  EXPECT_FALSE(told_by(world, added).contains(gone_id));
}

void expect_end_of(Scenario& world, MachineId machine) {
  ASSERT_TRUE(world.run_until([&] { return !world.member(machine).running(); }, seconds(10)))
      << "the removed member still runs";
  ASSERT_TRUE(world.member(machine).last_error().has_value());
  EXPECT_NE(world.member(machine).last_error()->message.find("was removed from cluster"), std::string::npos);
}

// Without this rule a removed member served old data, and a third of its clients' calls failed.
TEST(Members, ARemovedMemberStopsByItself) {  // core M5, M7
  for (const bool lead : {true, false}) {
    Scenario world(4);
    const MachineId leader = world.leader();
    const MachineId gone = lead ? leader : world.follower(0);
    Client client = world.client(world.follower(1));
    client.put("a", "1").expect_ok();
    // The leader leaves before the asked member knows that the removal is committed.
    client.remove_member(world.member(gone).id()).expect_ok();
    expect_end_of(world, gone);
    if (HasFatalFailure()) return;
    client.put("a", "2").expect_ok();
    world.isolate(gone);
    world.member(gone).start();
    expect_end_of(world, gone);
    world.world().stop_for_good(gone);
  }
}

// A machine is replaced by a new one at the same address. The first member that the new one asks was removed while it
// was down, and its list still contains the replaced member. With that member's id, all other members would refuse the
// new one.
TEST(Members, AJoiningMemberRejectsAnOutdatedMemberList) {  // core M6a
  Scenario world(5);
  const MachineId stale = 1;
  const MachineId replaced = 2;
  world.transfer_leadership(3);
  Client client = world.client(3);
  client.put("a", "1").expect_ok();
  world.member(stale).kill();
  client.remove_member(world.member(stale).id()).expect_ok();
  const uint64_t old_id = world.member(replaced).id();
  client.remove_member(old_id).expect_ok();
  expect_end_of(world, replaced);
  const std::string peer_url = world.member(replaced).options().peer_url;
  client.rpc("/etcdserverpb.Cluster/MemberAdd", etcd::encode_member_add(peer_url, true)).expect_ok();
  const std::vector<MachineId> members{3, 4, 5};
  world.partition({stale, replaced}, members);
  world.member(stale).start();
  world.member(replaced).replace();
  world.run_for(seconds(5));
  EXPECT_EQ(world.member(replaced).id(), 0U) << "the new member accepted the list of a removed member";
  world.heal_network();
  world.wait_for(replaced);
  EXPECT_NE(world.member(replaced).id(), old_id);
  expect_end_of(world, stale);
  world.world().stop_for_good(stale);
}

// The followers answer heartbeats, so reads succeed, but their stalled disks keep the removal from being committed. An
// operator who believed the list would wipe a machine that is still a member.
TEST(Members, ALinearizableListShowsNoRemovalThatCanBeRolledBack) {  // core M5c
  Scenario world;
  const MachineId leader = world.leader();
  const MachineId gone = world.follower();
  Client client = world.client(leader);
  client.put("a", "1").expect_ok();
  world.run_for(seconds(1));
  const auto listed = [&](bool linearizable) {
    Answer list = client.rpc("/etcdserverpb.Cluster/MemberList", etcd::encode_member_list(linearizable));
    return etcd::decode_members(list.expect_ok().message()).size();
  };
  for (const size_t n : {0, 1}) {
    world.member(world.follower(n)).pace().stall_until(world.world().scheduler().now() + milliseconds(500));
  }
  Answer removal = client.remove_member(world.member(gone).id());
  removal.expect_none_for(milliseconds(100));
  EXPECT_EQ(listed(false), 2U);
  EXPECT_EQ(listed(true), 3U);
  removal.expect_ok();
  EXPECT_EQ(listed(true), 2U);
  expect_end_of(world, gone);
  world.world().stop_for_good(gone);
}

// The cluster grows from one voter to two, and needs the second one for its quorum at once.
TEST(Members, TheSecondMemberJoinsWithoutALeader) {  // core M5a, M6a
  Scenario world(1);
  Client client = world.client(world.leader());
  client.put("a", "1").expect_ok();
  const MachineId second = world.join(client, false);
  world.client(second).get("a").expect_value("1");
}

// The leader received messages from the killed members shortly before. Without them, the remaining members have no
// quorum.
TEST(Members, ARemovalThatLeavesNoRunningQuorumIsRefused) {  // core M5
  for (const size_t members : {3, 5}) {
    Scenario world(members);
    const MachineId leader = world.leader();
    Client client = world.client(leader);
    client.put("a", "1").expect_ok();
    world.run_for(seconds(1));
    for (size_t dead = 0; dead < members / 2; ++dead) world.member(world.follower(dead)).kill();
    client.remove_member(world.member(world.follower(members / 2)).id()).expect_error("etcdserver: unhealthy cluster");
    client.put("a", "2").expect_ok();
  }
}

// The other members ignore a removed member that is started with its old disk, except for telling it that it was
// removed.
TEST(Members, ARestartedRemovedMemberDoesNotDisturbTheCluster) {
  Scenario world(4);
  const MachineId leader = world.leader();
  const MachineId gone = world.follower();
  Client client = world.client(leader);
  client.put("a", "1").expect_ok();
  world.member(gone).kill();
  client.remove_member(world.member(gone).id()).expect_ok();
  world.member(gone).start();
  expect_end_of(world, gone);
  const uint64_t term = world.world().observer().term();
  for (int i = 2; i < 30; ++i) {
    client.put("a", std::to_string(i)).expect_ok();
    world.run_for(milliseconds(500));
  }
  EXPECT_EQ(world.world().observer().term(), term);
  EXPECT_EQ(world.leader(), leader);
  world.world().stop_for_good(gone);
}

}  // namespace
}  // namespace witan::sim
