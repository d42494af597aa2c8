// The holders of partitions (rules P7 to P11), against a model of etcd.
#include "recipes/placement/holders.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "recipes/placement/testing/one_partition.h"

namespace witan::placement::participant_test {

using client::Fault;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

TEST_F(HoldersTest, HolderComesOnlineFirstAfterAnOutageDuringAMove) {
  begin({.replicas = 2}, "ab");
  for (const char* id : {"c", "d"}) start(id).slow = "replica";
  run();
  prefer("cd");
  run();
  for (const char* id : {"z", "a", "b", "c", "d"}) crash(id);
  for (const char* id : {"c", "d"}) start(id);
  run(seconds(20));
  EXPECT_EQ(hops_with(""), 0);
  start("b");
  run();
  EXPECT_THAT(at("b").hops,
              ElementsAre("0 replica assigned", "0 primary assigned", "0 replica assigned", "0 offline dropped"));
  EXPECT_EQ(record(), "1: cd/a");
}

TEST_F(HoldersTest, LastPrimaryReturnsBeforeAStaleReplica) {
  begin({.replicas = 2}, "ab");
  crash("a");
  run();
  EXPECT_EQ(record(), "1: b/a");
  crash("b");
  start("a");
  start("b").slow = "replica";
  run(seconds(60));
  EXPECT_THAT(at("a").hops, IsEmpty());
  EXPECT_EQ(told({"b"}).origin, Origin::Own);
  at("b").catch_up();
  run();
  EXPECT_EQ(record(), "1: ab/");
}

TEST_F(HoldersTest, LatestFormerHolderBeginsAnEpochAfterTheDelayEvenInMaintenance) {
  begin({.replicas = 3}, "abc");
  define({.partitions = 1, .replicas = 3, .maintenance = true});
  for (const char* id : {"a", "b", "c"}) {
    crash(id);
    run();
  }
  start("a");
  start("b").slow = "primary";
  run(seconds(28));
  EXPECT_EQ(record(), "1: c/ba");
  run(seconds(3));
  EXPECT_EQ(record(), "2: b/ca");
  EXPECT_EQ(told({"b"}).origin, Origin::NewEpoch);
}

TEST_F(HoldersTest, HolderThatReturnsBeforeTheClaimKeepsItsEpoch) {
  begin({.replicas = 1}, "a");
  prefer("ab");
  start("b").slow = "replica";
  crash("a");
  run();
  EXPECT_EQ(told({"b"}).origin, Origin::NewEpoch);
  start("a");
  run();
  at("b").catch_up();
  run();
  EXPECT_EQ(record(), "1: a/");
  EXPECT_EQ(primary(), "a");
}

TEST_F(HoldersTest, HolderOfAnOldEpochIsNotToldToDeleteItsData) {
  begin({.replicas = 1, .strictness = kStrict}, "a");
  crash("a");
  etcd_.put(kKeys.holders(0), encode(Holders{.epoch = 1, .former = {{{"a"}, 1}}}));
  prefer("ab");
  start("b", {.address = "b:1"});
  run();
  start("a");
  run();
  const HopData data = told({"a"});
  EXPECT_EQ(std::tuple(data.origin, data.epoch, data.held_epoch), std::tuple(Origin::Copy, 2, 1));
  EXPECT_EQ(data.online.at(0).address, "b:1");
  prefer("b");
  run();
  EXPECT_THAT(at("a").hops, ElementsAre("0 replica assigned", "0 offline stopped"));
}

TEST_F(HoldersTest, ReplicaThatLostItsSourceCopiesAgain) {
  begin({.replicas = 2}, "a");
  prefer("ab");
  start("b").slow = "replica";
  run();
  crash("a");
  at("b").catch_up();
  run();
  EXPECT_EQ(primary(), "");
  start("a");
  run(seconds(2));
  EXPECT_THAT(at("b").hops, ElementsAre("0 replica assigned", "0 offline stopped", "0 replica assigned"));
  EXPECT_EQ(record(), "1: ab/");
}

TEST_F(HoldersTest, ModelWithoutABoundNeverWaits) {
  begin({.replicas = 2, .model = Model::chain("online")}, "a");
  crash("a");
  prefer("bc");
  for (const char* id : {"b", "c"}) start(id).slow = "online";
  run();
  for (const char* id : {"b", "c"}) at(id).catch_up();
  run(seconds(5));
  EXPECT_EQ(record(), "2: bc/a");
  EXPECT_EQ(hops_with("offline"), 0);
}

TEST_F(HoldersTest, PartitionWaitsForItsOnlyDeclaredCopy) {
  begin({.replicas = 1}, "");
  prefer("ab");
  start("a", {.storage = "disk"});
  run();
  start("b", {.storage = "empty"});
  crash("a");
  run(seconds(120));
  EXPECT_THAT(at("b").hops, IsEmpty());
  start("a", {.storage = "new disk"});
  run(seconds(120));
  EXPECT_EQ(primary(), "");
  crash("a");
  start("a", {.storage = "disk"});
  run(seconds(20));
  EXPECT_EQ(primary(), "a");
  EXPECT_EQ(record(), "1: a/");
}

TEST_F(HoldersTest, ModelWithoutABoundWaitsForDeclaredData) {
  begin({.replicas = 1, .model = Model::chain("online")}, "");
  prefer("ab");
  start("a", {.storage = "disk"});
  run();
  start("b", {.storage = "empty"});
  crash("a");
  run(seconds(120));
  EXPECT_THAT(at("b").hops, IsEmpty());
  EXPECT_EQ(record(), "1: a/");
}

TEST_F(HoldersTest, ModelThatCannotCopyRejectsAStorage) {
  const Model model = Model::make({{"owner", 1}, {"offline"}}, {{"offline", "owner"}, {"owner", "offline"}}).value();
  define({.partitions = 1, .model = model});
  start("a", {.storage = "disk"});
  run();
  ASSERT_TRUE(at("a").end);
  EXPECT_THAT(at("a").end->error().message, HasSubstr("name no storage"));
}

TEST_F(HoldersTest, StrictHolderThatBeginsToNameItsStorageKeepsItsData) {
  begin({.replicas = 2, .strictness = kStrict}, "ab");
  for (const char* id : {"a", "b"}) crash(id);
  for (const char* id : {"a", "b"}) start(id, {.storage = id});
  run(seconds(20));
  EXPECT_EQ(primary(), "a");
  EXPECT_THAT(decode<Holders>(etcd_.find(kKeys.holders(0))->value).value().current,
              ElementsAre(Holder{"a", "a"}, Holder{"b", "b"}));
}

TEST_F(HoldersTest, StrictPlacementComparesVersionsOnceAllParticipantsReportThem) {
  const auto compares = [&] {
    return decode<Definition>(etcd_.find(kKeys.definition())->value).value().extensions.compares_versions;
  };
  const std::string without_versions = kKeys.live("old") + "/1";
  etcd_.put(without_versions, encode(Profile{.knows_extensions = true}));
  settle({.partitions = 1, .max_absent_percent = 100, .strictness = kStrict}, "a");
  EXPECT_FALSE(compares());
  etcd_.erase(without_versions);
  run(seconds(10));
  EXPECT_FALSE(compares()) << "the participant may return within the delay";
  run(seconds(30));
  EXPECT_TRUE(compares());
}

TEST_F(HoldersTest, OnlyTheFirstClimbIsToldThatThePartitionIsNew) {
  begin({}, "a");
  EXPECT_EQ(told({"a"}).origin, Origin::NewPartition);
  at("a").participant.release(at("a").participant.incarnation(), 0, at("a").roles.begin()->first);
  run();
  EXPECT_EQ(told({"a"}).origin, Origin::Own);
}

TEST_F(HoldersTest, OwnersReplaceTheHoldersAfterAControllerThatKnowsNone) {
  begin({.replicas = 1}, "a");
  for (const char* id : {"z", "a"}) crash(id);
  etcd_.put(kKeys.owners(0), R"({"format":1,"ids":["b"]})");
  start("b", {.storage = "disk"}).slow = "replica";
  run();
  start("a");
  run();
  EXPECT_EQ(record(), "1: b/a");
  EXPECT_EQ(told({"b", "disk"}).origin, Origin::Own);
  EXPECT_THAT(at("a").hops, IsEmpty());
}

TEST_F(HoldersTest, MissingHoldersAreTheReplicasThatAreUp) {
  begin({.replicas = 2}, "ab");
  crash("z");
  etcd_.erase(kKeys.holders(0));
  run(seconds(5));
  EXPECT_EQ(record(), "1: ab/");
  EXPECT_EQ(hops_with(""), 0);
}

TEST_F(HoldersTest, DamagedReportCostsNoHolder) {
  begin({.replicas = 2}, "ab");
  at("b").process.pause(true);
  etcd_.put(report_key("b", 0), "{");
  run();
  etcd_.erase(report_key("b", 0));
  run();
  EXPECT_EQ(record(), "1: ab/");
}

TEST_F(HoldersTest, DrainWaitsForAHolderWithoutAReplica) {
  begin({.replicas = 2}, "a");
  at("z").process.pause(true);
  crash("a");
  start("a");
  run();
  const auto& drained = drain("a", true);
  run(seconds(10));
  EXPECT_EQ(drained, std::nullopt);
  prefer("b");
  start("b");
  run(seconds(2));
  EXPECT_EQ(drained, Result<>());
  EXPECT_EQ(record(), "1: b/a");
}

// ---- Strict placements --------------------------------------------------------------------------

TEST_F(HoldersTest, StrictPartitionPromotesOnlyAHolderWhateverTheOrdersSay) {
  begin({.replicas = 2, .strictness = kStrict}, "ab");
  ASSERT_TRUE(remove("b"));
  crash("a");
  etcd_.put(kKeys.holders(0), encode(Holders{.epoch = 1, .current = {{"a", "disk"}}, .former = {{{"b"}, 1}}}));
  run(seconds(600));
  at("z").process.pause(true);
  etcd_.put(order_key("b", 0), encode(Order{.state = "primary", .epoch = 2}), at("b").session.lease());
  run();
  EXPECT_EQ(primary(), "");
  at("z").process.pause(false);
  start("a", {.storage = "another disk"});
  run(seconds(60));
  EXPECT_EQ(primary(), "");
  crash("a");
  start("a", {.storage = "disk"});
  run();
  EXPECT_EQ(primary(), "a");
  EXPECT_EQ(record(), "1: a/b");
}

TEST_F(HoldersTest, StrictMoveDropsAHolderOnlyAfterTheAdmissionOfItsSuccessor) {
  begin({.replicas = 1, .strictness = kStrict}, "a");
  start("b");
  run();
  prefer("b");
  run();
  const Ticket first = ticket_of("b");
  run(seconds(1));
  EXPECT_THAT(at("b").hops, ElementsAre("0 replica assigned", "0 offline stopped", "0 replica assigned"));
  EXPECT_EQ(admit(first).error().code, Code::Refused);
  EXPECT_THAT(at("a").hops, IsEmpty());
  ASSERT_TRUE(admit(ticket_of("b")));
  run();
  EXPECT_THAT(at("a").hops, ElementsAre("0 replica assigned", "0 offline dropped"));
  EXPECT_EQ(record(), "1: b/");
  EXPECT_EQ(remove("b").error().code, Code::NotLeader);
}

// The throttle lets one replica change at a time, so the other one's repetition is still due when the first is back.
TEST_F(HoldersTest, EachReplicaThatCopiesAgainHasItsOwnPause) {
  begin({.replicas = 3, .total_throttle = 1, .strictness = kStrict}, "a");
  prefer("abc");
  for (const char* id : {"b", "c"}) start(id);
  run();
  run(seconds(1));
  for (const char* id : {"b", "c"}) {
    EXPECT_THAT(at(id).hops, ElementsAre("0 replica assigned", "0 offline stopped", "0 replica assigned")) << id;
    EXPECT_TRUE(admit(ticket_of(id))) << id;
  }
  run();
  EXPECT_EQ(record(), "1: abc/");
}

TEST_F(HoldersTest, HolderThatMissesItsDataIsPassedOverAndCopiesAfterAReset) {
  begin({.replicas = 2, .strictness = kStrict, .min_holders = 2}, "ab");
  for (const char* id : {"a", "b"}) crash(id);
  start("a").slow = "replica";
  run();
  start("b");
  at("a").finish(0, fail(Code::NotFound, "no data"));
  run();
  EXPECT_EQ(primary(), "b");
  etcd_.put(order_key("a", 0), encode(Order{"offline", 0, Reason::Reset}), at("a").session.lease());
  run();
  EXPECT_TRUE(told({"a"}).online.at(0).primary);
  set_.reset();
  EXPECT_TRUE(admit(ticket_of("a")));
  at("a").catch_up();
  run();
  EXPECT_EQ(primary(), "a");
}

TEST_F(HoldersTest, RemovalsAndDrainsKeepTheMinimum) {
  begin({.replicas = 3, .min_replicas = 1, .strictness = kStrict, .min_holders = 2}, "abc");
  EXPECT_EQ(remove("a").error().code, Code::Invalid);
  const auto& first = drain("c", false);
  run(seconds(1));
  const auto& second = drain("b", false);
  run(seconds(60));
  EXPECT_EQ(first, Result<>());
  EXPECT_EQ(second, std::nullopt);
  EXPECT_EQ(remove("b").error().code, Code::Refused);
  EXPECT_EQ(record(), "1: ab/");
}

TEST_F(HoldersTest, LateAdmissionCannotFollowAWriteWithoutTheReplica) {
  begin({.replicas = 2, .strictness = kStrict}, "a");
  prefer("ab");
  start("b").slow = "replica";
  run();
  for (const Fault fault : {Fault::None, Fault::None, Fault::Late}) etcd_.fail_next("Txn", fault);
  ASSERT_EQ(admit(ticket_of("b")).error().code, Code::Unknown);
  ASSERT_TRUE(refresh());
  EXPECT_TRUE(set().recipients()->empty());
  run(2 * client::FakeEtcd::kLate);
  EXPECT_EQ(record(), "1: a/");
}

TEST_F(HoldersTest, DamagedStrictRecordIsRepairedFromItsLastValueOrThePrimary) {
  begin({.replicas = 2, .strictness = kStrict}, "ab");
  etcd_.put(kKeys.holders(0), "{");
  run();
  EXPECT_EQ(record(), "1: ab/");
  crash("z");
  etcd_.erase(kKeys.holders(0));
  run();
  EXPECT_EQ(record(), "1: a/");
  crash("a");
  etcd_.erase(kKeys.holders(0));
  run(seconds(120));
  EXPECT_EQ(primary(), "");
}

TEST(PlacementHolders, OnlyAStrictDefinitionHasAFormatThatEarlierProgramsReject) {
  const Definition strict{.partitions = 1, .replicas = 2, .strictness = kStrict, .min_holders = 2};
  EXPECT_THAT(encode(strict), HasSubstr(R"("format":2)"));
  EXPECT_EQ(decode<Definition>(encode(strict)), strict);
  EXPECT_THAT(encode(Definition{.partitions = 1}), HasSubstr(R"("format":1)"));
}

TEST(PlacementHolders, WrongSettingsAndTicketsAreRejected) {
  EXPECT_FALSE(check(Definition{.partitions = 1, .model = Model::chain("online"), .strictness = kStrict}));
  EXPECT_FALSE(check(Definition{.partitions = 1, .strictness = kStrict, .min_holders = 2}));
  EXPECT_FALSE(check(Definition{.partitions = 1, .replicas = 2, .min_holders = 2}));
  EXPECT_EQ(ticket_text(parse_ticket("7/9/a").value()), "7/9/a");
  for (const char* text : {"", "a", "7/a", "7/9/", "-7/9/a", "7/0/a", "7/9/a/b", "99999999999999999999/9/a"}) {
    EXPECT_FALSE(parse_ticket(text)) << text;
  }
}

}  // namespace witan::placement::participant_test
