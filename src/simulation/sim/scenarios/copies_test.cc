// Scenarios in which the disk of a member is replaced by an older copy, so that the voter loses entries and votes.
#include <gtest/gtest.h>

#include <memory>

#include "simulation/sim/testing/scenario.h"

namespace witan::sim {
namespace {

void expect_end(Scenario& world, MachineId machine, std::string_view why) {
  ASSERT_TRUE(world.run_until([&] { return !world.member(machine).running(); })) << "the member still runs";
  ASSERT_TRUE(world.member(machine).last_error().has_value());
  EXPECT_NE(world.member(machine).last_error()->message.find(why), std::string::npos)
      << world.member(machine).last_error()->message;
}

// The leader relies on entries that the member has acknowledged, and does not send them again. So the member must stop,
// and report the reason.
TEST(OldCopies, AMemberThatLostAcknowledgedEntriesStops) {
  Scenario world;
  const MachineId victim = world.follower();
  Client client = world.client(world.leader());
  client.put("a", "1").expect_ok();
  world.run_for(seconds(1));
  const std::unique_ptr<Disk> copy = world.member(victim).copy_disk();
  client.fill(20);
  world.run_for(seconds(1));
  world.member(victim).put_back(*copy);
  world.member(victim).start();
  expect_end(world, victim, "older copy");
  client.put("a", "2").expect_ok();
  // A supervisor starts the member again, when no leader can tell it about the loss.
  world.member(world.leader()).kill();
  world.member(victim).start();
  expect_end(world, victim, "an earlier start has found");
}

// A new leader asks for the end of the member's log, and sends all missing entries.
TEST(OldCopies, AMemberWithAnOldCopyCatchesUpWithANewLeader) {
  Scenario world;
  const MachineId victim = world.follower(0);
  const MachineId next = world.follower(1);
  Client client = world.client(world.leader());
  client.put("a", "1").expect_ok();
  world.run_for(seconds(1));
  const std::unique_ptr<Disk> copy = world.member(victim).copy_disk();
  client.fill(20);
  world.run_for(seconds(1));
  world.member(victim).put_back(*copy);
  world.transfer_leadership(next);
  world.bring_back(victim);
  world.client(victim).get("a").expect_value("1");
}

// `holder` and `forgetful` have committed writes. `forgetful` loses them and elects `behind`, which never had them. The
// writes are lost, but `holder` must neither follow the new leader nor mix the two histories, however often it is
// started.
TEST(OldCopies, AMemberStopsIfTheLeaderContradictsItsCommittedEntries) {
  Scenario world;
  world.skip_checkers();
  const MachineId holder = world.leader();
  const MachineId forgetful = world.follower(0);
  const MachineId behind = world.follower(1);
  Client client = world.client(holder);
  client.put("a", "before").expect_ok();
  world.run_for(seconds(1));
  const std::unique_ptr<Disk> copy = world.member(forgetful).copy_disk();
  world.member(behind).kill();
  client.fill(5);
  world.run_for(milliseconds(200));
  world.member(holder).kill();
  world.member(forgetful).put_back(*copy);
  world.member(forgetful).start();
  world.member(behind).start();
  ASSERT_TRUE(world.run_until([&] { return world.member(behind).serving() && world.member(forgetful).serving(); }));
  Client there = world.client(behind);
  there.put("a", "after").expect_ok();
  for (int start = 0; start < 3; ++start) {
    world.member(holder).start();
    expect_end(world, holder, "two histories");
    if (HasFatalFailure()) return;
    there.put("b", std::to_string(start)).expect_ok();
  }
  there.get("a").expect_value("after");
  world.client(forgetful).get("a").expect_value("after");
}

// The same, but the leader has only a snapshot to send. With `same_term`, the lost writes belong to a term that the
// other history begins, too.
void expect_snapshot_of_another_history_to_be_refused(bool same_term) {
  Scenario world(3, often_snapshotted);
  world.skip_checkers();
  const MachineId forgetful = world.leader();
  const MachineId holder = world.follower(0);
  const MachineId behind = world.follower(1);
  Client client = world.client(holder);
  client.put("a", "before").expect_ok();
  world.run_for(seconds(1));
  const std::unique_ptr<Disk> copy = world.member(forgetful).copy_disk();
  world.member(behind).kill();
  if (same_term) world.transfer_leadership(holder);
  client.fill(5);
  world.run_for(milliseconds(200));
  world.member(holder).kill();
  world.member(forgetful).put_back(*copy);
  world.member(forgetful).start();
  world.member(behind).start();
  ASSERT_TRUE(world.run_until([&] { return world.member(behind).serving() && world.member(forgetful).serving(); }));
  world.client(behind).fill(40);
  world.run_for(seconds(2));
  // A snapshot that was stored would be loaded by the second start.
  for (int start = 0; start < 2; ++start) {
    world.member(holder).start();
    ASSERT_NO_FATAL_FAILURE(expect_end(world, holder, "two histories"));
  }
}

TEST(OldCopies, AMemberStopsIfASnapshotContradictsItsCommittedEntries) {
  expect_snapshot_of_another_history_to_be_refused(false);
}

TEST(OldCopies, AMemberStopsIfASnapshotHasOtherCommandsInTheSameTerm) {
  expect_snapshot_of_another_history_to_be_refused(true);
}

}  // namespace
}  // namespace witan::sim
