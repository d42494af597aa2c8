// Participants and their controller against a model of etcd.
#include "recipes/placement/participant.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "recipes/placement/testing/programs.h"

namespace witan::placement::participant_test {

using client::Fault;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

TEST_F(PlacementTest, MoveAddsTheNewReplicaBeforeItDropsTheOldOne) {
  settle({.partitions = 2, .replicas = 1}, "a");
  start("b").slow = "replica";
  run();
  ASSERT_EQ(at("b").running.size(), 1);
  const PartitionId moved = at("b").running.begin()->first;
  EXPECT_THAT(at("a").hops, IsEmpty());
  at("b").catch_up();
  run();
  EXPECT_THAT(at("a").hops,
              ElementsAre(fmt::format("{} replica assigned", moved), fmt::format("{} offline dropped", moved)));
  EXPECT_EQ(loads(), "a:1/1 b:1/1");
  const Revision quiet = etcd_.revision();
  run(seconds(60));
  EXPECT_EQ(etcd_.revision(), quiet);
}

TEST_F(PlacementTest, ParticipantThatReturnsWithinTheDelayGetsItsReplicasBack) {
  settle({.partitions = 6, .replicas = 2}, "abc");
  const auto before = at("c").states;
  crash("c");
  run();
  EXPECT_EQ(total("primary"), 6);
  run(seconds(25));
  start("c");
  run(seconds(60));
  EXPECT_EQ(loads(), "a:4/2 b:4/2 c:4/2");
  for (const auto& [partition, state] : at("c").states) EXPECT_EQ(before.at(partition), state);
  EXPECT_EQ(hops_with("offline"), 0);
}

TEST_F(PlacementTest, ReplicasAreRebuiltAfterTheDelayAndTheRecordIsDeleted) {
  settle({.partitions = 6, .replicas = 2}, "abc");
  crash("a");  // the controller
  run(seconds(29));
  EXPECT_EQ(total("primary") + total("replica"), 8);
  run(seconds(2));
  EXPECT_EQ(loads(), "b:6/3 c:6/3");
  run(seconds(61));
  EXPECT_EQ(etcd_.find(kKeys.member("a")), nullptr);
}

TEST_F(PlacementTest, PartitionBelowItsMinimumGetsAStandInDuringTheDelay) {
  settle({.partitions = 3, .replicas = 1}, "abc");
  crash("c");
  run();
  EXPECT_EQ(total("primary"), 3);
  start("c");
  run();
  EXPECT_EQ(loads(), "a:1/1 b:1/1 c:1/1");
}

TEST_F(PlacementTest, PartitionThatHasLostAllItsReplicasWaitsForThemDuringTheDelay) {
  etcd_.put(kKeys.preference(0), encode(IdList{{"c", "d", "a", "b"}}));
  settle({.partitions = 1, .replicas = 2}, "abcd");
  crash("c");
  crash("d");
  run(seconds(29));
  EXPECT_EQ(loads(), "a:0/0 b:0/0");
  run(seconds(2));
  EXPECT_EQ(loads(), "a:1/1 b:1/0");
}

TEST_F(PlacementTest, LossWithoutADelayMovesNoHealthyPrimary) {
  settle({.partitions = 240, .replicas = 3, .delay = seconds(0)}, "abcdefgh");
  for (const char* id : {"h", "g", "f"}) {
    const int lost = at(id).count("primary");
    crash(id);
    run();
    EXPECT_EQ(hops_with("primary"), lost);
    for (const auto& program : all_) program->hops.clear();
  }
  EXPECT_EQ(loads(), "a:144/48 b:144/48 c:144/48 d:144/48 e:144/48");
}

TEST_F(PlacementTest, OrdersOfARegistrationThatHasEndedAreDeleted) {
  settle({.partitions = 1}, "a");
  const std::string orphan = kKeys.order({"b", 1}, 0);
  etcd_.put(orphan, encode(Order{"replica"}), at("a").session.lease());
  run();
  EXPECT_EQ(etcd_.find(orphan), nullptr);
}

TEST_F(PlacementTest, LossOfMostParticipantsMovesNoDataUntilAnOperatorAgrees) {
  settle({.partitions = 10, .replicas = 2, .delay = seconds(1)}, "abcde");
  for (const char* id : {"c", "d", "e"}) crash(id);
  run(seconds(120));
  EXPECT_EQ(at("a").replicas() + at("b").replicas(), 8);
  for (const char* id : {"c", "d", "e"}) etcd_.erase(kKeys.member(id));
  run();
  EXPECT_EQ(loads(), "a:10/5 b:10/5");
}

// Most participants have no replica, so they and their controllers end before a successor has read anything.
TEST_F(PlacementTest, OrderlyScaleInEndsItsOwnFreeze) {
  for (const bool at_once : {false, true}) {
    const std::string leavers = at_once ? "zijklmno" : "abcdefgh";
    const std::string last = at_once ? "p" : "z";
    settle({.partitions = 2, .replicas = 2}, leavers.substr(at_once ? 1 : 0) + last);
    for (const char id : leavers) {
      at({id}).participant.stop();
      if (!at_once) run();
    }
    run(seconds(45));
    EXPECT_EQ(at(last).count("primary"), 2) << loads();
  }
}

TEST_F(PlacementTest, MaintenanceKeepsTheReplicasOfAnOrderlyLeaver) {
  Definition definition{.partitions = 4, .replicas = 1, .delay = seconds(1)};
  settle(definition, "ab");
  definition.maintenance = true;
  define(definition);
  at("b").participant.stop();
  run(seconds(120));
  start("b");
  run();
  EXPECT_EQ(loads(), "a:2/2 b:2/2");
  EXPECT_TRUE(at("a").hops.empty());
}

TEST_F(PlacementTest, MaintenanceMovesOnlyPrimaries) {
  Definition definition{.partitions = 4, .replicas = 2, .delay = seconds(0)};
  settle(definition, "ab");
  definition.maintenance = true;
  define(definition);
  start("c");
  crash("a");
  run(seconds(120));
  EXPECT_EQ(loads(), "b:4/4 c:0/0");
  start("a");
  run();
  EXPECT_EQ(loads(), "a:4/2 b:4/2 c:0/0");
}

TEST_F(PlacementTest, ThrottleLimitsCopiesButNotAFailover) {
  settle({.partitions = 12, .replicas = 2, .throttle = 2}, "ab");
  start("c").slow = "replica";
  run();
  EXPECT_EQ(at("c").running.size(), 2);
  define({.partitions = 12, .replicas = 2, .throttle = 2, .total_throttle = 1});
  crash("b");
  run();
  EXPECT_EQ(loads(), "a:12/12 c:0/0");
  at("c").finish(at("c").running.begin()->first);
  run();
  EXPECT_EQ(at("c").running.size(), 1);
}

// The lost partitions have the higher numbers, because the lower number goes first among equally urgent transitions.
TEST_F(PlacementTest, RecoveryGoesBeforeBalance) {
  Definition definition{.partitions = 12, .replicas = 1, .delay = seconds(0), .throttle = 1};
  for (PartitionId each = 0; each < 12; ++each)
    etcd_.put(kKeys.preference(each), encode(IdList{{each < 6 ? "a" : "b"}}));
  settle(definition, "ab");
  definition.maintenance = true;
  define(definition);
  for (PartitionId each = 0; each < 12; ++each) etcd_.erase(kKeys.preference(each));
  crash("b");
  for (const char* id : {"c", "d"}) start(id).slow = "replica";
  run();
  definition.maintenance = false;
  define(definition);
  run();
  for (const char* id : {"c", "d"}) {
    ASSERT_EQ(at(id).running.size(), 1);
    EXPECT_GE(at(id).running.begin()->first, 6);
  }
  for (const char* id : {"c", "d"}) at(id).catch_up();
  run();
  EXPECT_EQ(loads(), "a:4/4 c:4/4 d:4/4");
}

TEST_F(PlacementTest, SecondDrainWaitsUntilThePartitionsCanSpareIt) {
  settle({.partitions = 3, .replicas = 3}, "abc");
  const auto& first = drain("a", true);
  run();
  const auto& second = drain("b", false);
  run(seconds(60));
  EXPECT_EQ(first, Result<>());
  EXPECT_EQ(second, std::nullopt);
  EXPECT_EQ(loads(), "a:0/0 b:3/0 c:3/3");
  EXPECT_EQ(hops_with("dropped"), 0);
  etcd_.erase(kKeys.drain("a"));
  run();
  EXPECT_EQ(second, Result<>());
  EXPECT_EQ(total("primary"), 3);
}

TEST_F(PlacementTest, DrainedReplicaIsNoReasonToDropAnother) {
  settle({.partitions = 1, .replicas = 2}, "ab");
  start("c").slow = "replica";
  etcd_.put(kKeys.preference(0), encode(IdList{{"a", "c"}}));
  run();
  drain("c", false);
  run();
  at("c").catch_up();
  run();
  EXPECT_EQ(loads(), "a:1/1 b:1/0 c:0/0");
}

TEST_F(PlacementTest, DrainsAtOnceMoveAllReplicasAway) {
  settle({.partitions = 8, .replicas = 2}, "abcd");
  drain("a", true);
  drain("b", true);
  run();
  EXPECT_EQ(loads(), "a:0/0 b:0/0 c:8/4 d:8/4");
  EXPECT_EQ(hops_with("stopped"), 0);
  for (const auto& [id, end] : drained_) EXPECT_EQ(end, Result<>());
}

TEST_F(PlacementTest, ParticipantsThatStopTogetherEndAtOnceAndLeaveNoLeasedKey) {
  settle({.partitions = 4, .replicas = 2}, "abc");
  for (const auto& program : all_) program->participant.stop();
  run(seconds(1));
  for (const auto& program : all_) EXPECT_EQ(program->end, Result<>());
  EXPECT_EQ(etcd_.keys(), 1 + 4 + 4 + 3) << "the definition, the owners, the holders and the members";
}

TEST_F(PlacementTest, ParticipantThatStopsInterruptsItsCopies) {
  settle({.partitions = 1, .replicas = 2}, "a");
  start("b").slow = "replica";
  run();
  at("b").participant.stop();
  run();
  EXPECT_EQ(at("b").interrupted, 1);
  at("b").finish(0, fail(Code::Timeout, "interrupted"));
  run();
  EXPECT_THAT(at("b").hops, ElementsAre("0 replica assigned", "0 offline stopped"));
  EXPECT_EQ(at("b").end, Result<>());
}

TEST_F(PlacementTest, PausedPrimaryStepsDownAndJoinsAgain) {
  settle({.partitions = 1, .replicas = 2}, "ab");
  at("a").process.pause(true);
  run(kTtl + seconds(2));
  EXPECT_EQ(at("b").count("primary"), 1);
  at("a").process.pause(false);
  run(seconds(2));
  EXPECT_THAT(at("a").hops,
              ElementsAre("0 replica lost", "0 offline lost", "0 replica assigned", "0 primary assigned"));
}

TEST_F(PlacementTest, HangingHandlerCostsOnlyItsReplicaAcrossLostLeases) {
  settle({.partitions = 4, .transition_timeout = seconds(60)}, "a");
  at("a").hanging = 0;
  for (const Duration span : {seconds(10), seconds(60), seconds(10)}) {
    etcd_.end_lease(at("a").session.lease());
    run(span);
    for (const PartitionId each : {1, 2, 3}) EXPECT_EQ(at("a").states.at(each), "primary");
    EXPECT_EQ(hops_with("0 "), 1);
  }
  EXPECT_THAT(etcd_.find(report_key("a", 0))->value, HasSubstr("timed out"));
  at("a").hanging.reset();
  at("a").finish(0, fail(Code::Timeout, "late"));
  run();
  EXPECT_EQ(loads(), "a:4/4");
}

// The controller does not throttle these transitions, so only the participant's own limit holds them back.
TEST_F(PlacementTest, LostLeaseRunsOnlyEightHandlersBeyondTheThrottle) {
  settle({.partitions = 24, .replicas = 1, .throttle = 2}, "a");
  at("a").slow = "replica";
  etcd_.end_lease(at("a").session.lease());
  run(kTtl);
  EXPECT_EQ(at("a").running.size(), 2 + 8);
}

TEST_F(PlacementTest, HangingHandlersStayWithinTheirLimitAcrossALostLease) {
  define({.partitions = 600, .throttle = 50, .transition_timeout = milliseconds(300)});
  start("a").slow = "replica";
  run(seconds(10));
  etcd_.end_lease(at("a").session.lease());
  run(seconds(20));
  EXPECT_GE(at("a").running.size(), 256);
  EXPECT_LE(at("a").running.size(), 50 + 8 + 256);
}

TEST_F(PlacementTest, ParticipantWaitsWithoutReplicasWhileItsPasswordIsRejected) {
  etcd_.require_password({"u", "old"});
  define({.partitions = 1});
  start("a").process.api.set_user({"u", "old"});
  run(seconds(2));
  ASSERT_EQ(loads(), "a:1/1");
  etcd_.require_password({"u", "new"});
  etcd_.end_tokens();
  etcd_.put(kKeys.owners(0), "{");  // Only the controller has something to write.
  run(seconds(60));
  EXPECT_EQ(loads(), "a:0/0");
  etcd_.require_password({"u", "old"});
  run(seconds(60));
  EXPECT_FALSE(at("a").end);
  EXPECT_EQ(loads(), "a:1/1");
}

TEST_F(PlacementTest, WrongOrderMakesNoSecondPrimary) {
  settle({.partitions = 1, .replicas = 2}, "ab");
  for (const uint32_t slot : {0, 1}) {
    at("a").process.pause(true);  // The controller would replace the order before b acts on it.
    etcd_.put(order_key("b", 0), encode(Order{"primary", slot}), at("b").session.lease());
    run();
    EXPECT_EQ(at("b").count("primary"), 0);
    at("a").process.pause(false);
    run();
    EXPECT_EQ(etcd_.find(order_key("b", 0))->value, encode(Order{"replica"}));
  }
  EXPECT_EQ(hops_with(""), 0);
}

// The controller replaces a wrong order by the state that it saw last, while the replica climbs on.
TEST_F(PlacementTest, RepairOfAnOrderStopsNoReplicaThatServesByNow) {
  settle({.partitions = 1, .replicas = 2}, "a");
  start("b").slow = "replica";
  run();
  etcd_.fail_next("Txn", Fault::Slow);
  etcd_.put(order_key("b", 0), "{", at("b").session.lease());
  run(milliseconds(20));
  at("b").catch_up();
  run(seconds(5));
  EXPECT_THAT(at("b").hops, ElementsAre("0 replica assigned"));
}

TEST_F(PlacementTest, UnreadableAndDeletedKeysLeaveTheAssignment) {
  settle({.partitions = 2, .replicas = 2}, "ab");
  const std::vector<std::string> keys{kKeys.owners(0), kKeys.member("b"), order_key("b", 0), report_key("a", 0)};
  for (const std::string& key : {kKeys.definition(), kKeys.drain("a"), kKeys.preference(1), kKeys.all() + "x"})
    etcd_.put(key, "{");
  for (const std::string& key : keys) etcd_.put(key, "{");
  etcd_.erase(kKeys.owners(1));
  etcd_.erase(report_key("b", 1));
  run(seconds(60));
  EXPECT_EQ(hops_with(""), 0);
  for (const std::string& key : keys) EXPECT_NE(etcd_.find(key)->value, "{") << key;
  EXPECT_NE(etcd_.find(report_key("b", 1)), nullptr);
}

TEST_F(PlacementTest, PrimaryWhoseSlotIsDeletedStepsDownAndGetsANewToken) {
  settle({.partitions = 1, .replicas = 1}, "a");
  const std::string slot = kKeys.slot(0, "primary", 0);
  const Revision token = etcd_.find(slot)->create_revision;
  etcd_.erase(slot);
  run(kTtl);
  EXPECT_THAT(at("a").hops, ElementsAre("0 replica lost", "0 primary assigned"));
  EXPECT_GT(etcd_.find(slot)->create_revision, token);
}

TEST_F(PlacementTest, FailedPrimaryIsReplacedAndWaitsForAReset) {
  settle({.partitions = 1, .replicas = 2}, "ab");
  at("b").slow = "primary";
  etcd_.put(kKeys.preference(0), encode(IdList{{"b", "a"}}));
  run();
  at("b").finish(0, fail(Code::Io, "disk"));
  at("b").catch_up();
  run(seconds(60));
  EXPECT_EQ(loads(), "a:1/1 b:1/0");
  EXPECT_THAT(etcd_.find(report_key("b", 0))->value, HasSubstr("disk"));
  etcd_.put(order_key("b", 0), encode(Order{"offline", 0, Reason::Reset}), at("b").session.lease());
  run();
  EXPECT_EQ(loads(), "a:1/0 b:1/1");
}

TEST_F(PlacementTest, ImpossibleConstraintLeavesTheAssignment) {
  settle({.partitions = 4, .replicas = 2}, "abcd");
  define({.partitions = 4, .replicas = 2, .tags = {"gpu"}});
  run(seconds(60));
  define({.partitions = 4, .replicas = 2});
  run();
  EXPECT_EQ(hops_with(""), 0);
}

TEST_F(PlacementTest, CapacityHoldsWhenThereIsNoRoomForAllReplicas) {
  define({.partitions = 4, .replicas = 2, .delay = seconds(0)});
  for (PartitionId each = 0; each < 4; ++each) {
    etcd_.put(kKeys.owners(each),
              encode(IdList{each < 2 ? std::vector<std::string>{"a", "b"} : std::vector<std::string>{"c", "d"}}));
  }
  for (const char* id : {"a", "b", "c", "d"}) start(id, {.capacity = 2});
  run();
  crash("c");
  crash("d");
  run();
  EXPECT_EQ(loads(), "a:2/2 b:2/2");
}

TEST_F(PlacementTest, SecondProgramWithAnIdWaitsAndThenFails) {
  settle({.partitions = 1}, "a");
  Program& first = at("a");
  Program& twin = start("a");
  run(kTtl);
  EXPECT_EQ(twin.end, std::nullopt);
  run(kTtl);
  EXPECT_EQ(twin.end.value().error().code, Code::Exists);
  EXPECT_THAT(first.hops, IsEmpty());
}

TEST_F(PlacementTest, LostAndLateRequestsLeaveNoSlotBehind) {
  settle({.partitions = 3, .replicas = 2, .delay = seconds(0)}, "a");
  for (const Fault fault : {Fault::LoseResponse, Fault::Late, Fault::TimedOut, Fault::LoseRequest}) {
    for (int i = 0; i < 12; ++i) etcd_.fail_next("Txn", fault), etcd_.fail_next("Txn", Fault::None);
    start("b");
    run(seconds(20));
    EXPECT_EQ(loads().substr(0, 4), "a:3/");
    EXPECT_EQ(at("b").replicas(), 3);
    at("b").participant.stop();
    run(seconds(20));
    EXPECT_EQ(loads(), "a:3/3 b:0/0");
  }
}

TEST_F(PlacementTest, ModelWithoutStandbyHandsOverThroughOffline) {
  const Model model =
      Model::make({{"primary", 1}, {"offline"}}, {{"offline", "primary"}, {"primary", "offline"}}).value();
  settle({.partitions = 4, .model = model}, "ab");
  EXPECT_EQ(loads(), "a:2/2 b:2/2");
}

TEST_F(PlacementTest, PlacementContinuesAfterARestore) {
  settle({.partitions = 2, .replicas = 2}, "a");
  const Revision backup = etcd_.revision();
  start("b");
  run();
  etcd_.restore(backup, 99);
  loop_.run_for(kTtl);  // As with a lock, a holder notices a restore only within its TTL.
  run(seconds(30));
  EXPECT_EQ(loads(), "a:2/1 b:2/1");
}

}  // namespace witan::placement::participant_test
