// The comparison of versions (rules P12, P13 and P15), against a model of etcd.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "recipes/placement/board.h"
#include "recipes/placement/testing/one_partition.h"

namespace witan::placement::participant_test {

class VersionsTest : public HoldersTest {
 protected:
  static Definition comparing(int64_t replicas, milliseconds timeout = {}) {
    return {.partitions = 1,
            .replicas = replicas,
            .delay = seconds(3600),
            .max_absent_percent = 100,
            .strictness = kStrict,
            .extensions = {.compares_versions = true, .holder_timeout = timeout}};
  }
  void come_back(const std::string& id, Version version) {
    start(id).version = version;
    run();
  }
  VersionRecord versions() const {
    return decode<Holders>(etcd_.find(kKeys.holders(0))->value).value().versions.value();
  }
  Revision token() const { return etcd_.find(kKeys.slot(0, "primary", 0))->create_revision; }
  // Makes a the only holder, after a crash of b. Returns the token of a.
  Revision leave_a_alone() {
    begin(comparing(2), "ab");
    crash("b");
    EXPECT_TRUE(remove("b"));
    return token();
  }
  void restart(const std::string& id, Version version) {
    crash(id);
    come_back(id, version);
  }
  void expect_stop_for(const std::string& id) {
    run(seconds(10));
    EXPECT_EQ(primary(), "");
    EXPECT_THAT(at(id).hops, testing::IsEmpty());
    EXPECT_TRUE(versions().is_skipped({id}));
  }
  void expect_copy_by(const std::string& id) {
    EXPECT_EQ(primary(), "a");
    EXPECT_EQ(at(id).count("replica"), 1);
  }
};

TEST_F(VersionsTest, FailoverTakesTheHighestVersionAndWaitsForNoAbsentHolder) {
  begin(comparing(3), "abc");
  at("b").version = {1, 5};
  at("c").version = {1, 6};
  etcd_.set_writes(client::FakeEtcd::Writes::ReserveOnly);
  crash("a");
  run();
  EXPECT_EQ(primary(), "c");
  etcd_.set_writes(client::FakeEtcd::Writes::All);
  come_back("a", {1, 7});  // c has never confirmed that write
  EXPECT_EQ(primary(), "c");
  EXPECT_EQ(told({"a"}).origin, Origin::Copy);
}

TEST_F(VersionsTest, HangingReadDelaysAFailoverOnlyForSeconds) {
  begin(comparing(3), "abc");
  at("b").version.reset();
  crash("a");
  run(seconds(7));
  EXPECT_EQ(primary(), "c");
}

TEST_F(VersionsTest, RestartedHolderCountsOnlyAfterItsAdmission) {
  begin(comparing(2), "ab");
  crash("b");
  come_back("b", {1, 1});
  ASSERT_EQ(at("b").count("replica"), 1);
  crash("a");
  etcd_.put(order_key("b", 0), encode(Order{"primary"}), at("b").session.lease());
  run(seconds(600));
  EXPECT_EQ(hops_with("primary"), 0);
  come_back("a", {1, 9});
  EXPECT_EQ(primary(), "a");
}

TEST_F(VersionsTest, HolderWithNewerDataThanItsRunningPrimaryStopsThePartition) {
  begin(comparing(2), "ab");
  at("a").version = {token(), 3};
  crash("b");
  come_back("b", {token(), 4});
  EXPECT_EQ(primary(), "");
  EXPECT_THAT(at("b").hops, testing::IsEmpty());
  for (const char* id : {"b", "z"}) crash(id);
  run(seconds(60));
  EXPECT_EQ(primary(), "");
}

TEST_F(VersionsTest, SkippedHolderWithoutNewerDataCopies) {
  begin(comparing(2, seconds(20)), "ab");
  for (const char* id : {"a", "b"}) crash(id);
  run(seconds(60));
  come_back("a", {1, 5});
  run(seconds(19));
  EXPECT_EQ(primary(), "");
  run(seconds(2));
  EXPECT_EQ(primary(), "a");
  EXPECT_EQ(versions().skipped.size(), 1);
  come_back("b", {1, 5});
  EXPECT_EQ(told({"b"}).origin, Origin::Copy);
  EXPECT_TRUE(versions().skipped.empty() && versions().timeouts == 1);
}

TEST_F(VersionsTest, RemovedReplicaCopiesWhileThePrimaryHasNotBeenDown) {
  begin(comparing(2), "ab");
  crash("b");
  ASSERT_TRUE(remove("b"));
  come_back("b", {token() + 1, 1});
  EXPECT_EQ(primary(), "a");
  EXPECT_EQ(told({"b"}).origin, Origin::Copy);
}

TEST_F(VersionsTest, RemovedReplicaRevealsAPrimaryWhoseDiskWentBack) {
  const Revision first = leave_a_alone();
  crash("a");
  come_back("b", {first, 100});
  come_back("a", {first, 10});
  expect_stop_for("b");
  EXPECT_THAT(at("a").hops, testing::IsEmpty());
}

TEST_F(VersionsTest, CeilingOutlastsPromotionsControllersAndAFullQuota) {
  const Revision first = leave_a_alone();
  crash("z");
  restart("a", {});  // the copy is older than the first write
  for (int i = 0; i < 45; ++i) {
    ASSERT_EQ(primary(), "a");
    restart("a", {token(), 1});
  }
  EXPECT_EQ(decode<IdList>(etcd_.find(kKeys.owners(0))->value).value().ceilings.value().list.size(), 9);
  come_back("b", {-1, -1});  // unreadable until the quota is full
  etcd_.set_writes(client::FakeEtcd::Writes::ReserveOnly);
  at("b").version = {first, 1};
  expect_stop_for("b");
}

TEST_F(VersionsTest, RemovedReplicaWaitsUntilItsVersionIsReadable) {
  const Revision first = leave_a_alone();
  restart("a", {first, 100});
  come_back("b", {-1, -1});
  run(seconds(10));
  EXPECT_THAT(at("b").hops, testing::IsEmpty());
  at("b").version = {first, 100};
  run(seconds(2));
  expect_copy_by("b");
}

TEST_F(VersionsTest, ParticipantThatWasNoHolderIsAskedBeforeItCopies) {
  const Revision first = leave_a_alone();
  restart("a", {first, 10});
  prefer("ac");
  come_back("c", {-1, -1});
  expect_copy_by("c");
  restart("c", {first, 11});
  expect_stop_for("c");
}

TEST_F(VersionsTest, UnacknowledgedWriteOfAnEarlierPrimaryStopsNothing) {
  begin(comparing(2), "ba");
  const Revision first = token();
  at("a").version = {first, 7};
  crash("b");
  run();
  set_.reset();
  ASSERT_TRUE(remove("b"));
  restart("a", {first, 7});
  come_back("b", {first, 8});
  expect_copy_by("b");
}

TEST_F(VersionsTest, PrimaryThatStillStepsDownSetsNoCeiling) {
  const Revision first = leave_a_alone();
  at("a").version = {first, 10};
  at("a").slow = "replica";
  etcd_.end_lease(at("a").session.lease());
  run(seconds(10));
  ASSERT_EQ(versions().promoted, (Version{first, 10}));
  at("a").version = {first, 11};
  at("a").catch_up();
  come_back("b", {first, 11});
  expect_copy_by("b");
}

TEST_F(VersionsTest, NewerDiskThatReturnsBeforeAWriteRaisesTheCeiling) {
  const Revision first = leave_a_alone();
  restart("a", {first, 10});
  restart("a", {first, 101});
  come_back("b", {first, 100});
  expect_copy_by("b");
}

TEST_F(VersionsTest, RestoredRecordsStopForWritesOfALaterPrimary) {
  const Revision first = leave_a_alone();
  run();
  const std::string owners = etcd_.find(kKeys.owners(0))->value;
  const std::string holders = etcd_.find(kKeys.holders(0))->value;
  restart("a", {first, 10});
  const Revision second = token();
  for (const char* id : {"z", "a"}) crash(id);
  etcd_.put(kKeys.owners(0), owners);
  etcd_.put(kKeys.holders(0), holders);
  come_back("a", {first, 10});
  come_back("b", {second, 1});
  expect_stop_for("b");
}

TEST_F(VersionsTest, OnlyHolderMustHaveTheVersionOfTheLastPromotion) {
  begin(comparing(1, seconds(1)), "a");
  for (const auto& [sequence, expected] : {std::pair(5, "a"), std::pair(4, "")}) {
    crash("a");
    come_back("a", {1, sequence});
    run(seconds(5));
    EXPECT_EQ(primary(), expected);
  }
}

TEST_F(VersionsTest, SuccessorThatIsBehindCopiesBeforeTheHandOver) {
  begin(comparing(2), "ab");
  at("a").version = {1, 1};
  prefer("ba");
  run(seconds(10));
  EXPECT_THAT(at("a").hops, testing::ElementsAre("0 replica assigned", "0 primary assigned"));
  at("b").version = {1, 1};
  set_.reset();
  ASSERT_TRUE(admit(ticket_of("b")));
  run();
  EXPECT_EQ(primary(), "b");
}

TEST_F(VersionsTest, SwitchingOnDisturbsNoReplica) {
  begin({.replicas = 2, .strictness = kStrict}, "ab");
  define(comparing(2));
  run(seconds(5));
  EXPECT_EQ(hops_with(""), 0);
  crash("a");
  run();
  EXPECT_EQ(primary(), "b");
}

TEST_F(VersionsTest, HolderFollowsOnlyAUniqueStorage) {
  define(comparing(1));
  for (const char* id : {"a", "b", "c"}) {
    start(id, {.storage = "disk"});
    run();
  }
  crash("a");
  run(seconds(5));
  EXPECT_EQ(primary(), "");
  crash("c");
  etcd_.erase(kKeys.member("c"));
  run();
  EXPECT_EQ(primary(), "b");
  EXPECT_EQ(record(), "1: b/");
}

TEST_F(VersionsTest, HoldersFollowSwappedDisks) {
  etcd_.put(kKeys.holders(0), encode(Holders{.epoch = 1, .current = {{"a", "old"}, {"b", "new"}}}));
  define(comparing(2));
  prefer("ba");
  start("b", {.storage = "old"}).version = {1, 1};
  run();
  EXPECT_EQ(primary(), "");
  start("a", {.storage = "new"}).version = {1, 2};
  run();
  EXPECT_EQ(primary(), "a");
  EXPECT_EQ(record(), "1: ba/");
}

TEST_F(VersionsTest, NewIdDisplacesNoOtherOwnerWhileAStepIsUndecided) {
  Board board(kKeys, comparing(3));
  Revision revision = 0;
  const auto put = [&](const std::string& key, const std::string& value) {
    ++revision;
    ASSERT_TRUE(board.apply({.kv = {key, revision, revision, 1, value, 1}, .prev_kv = {}}));
  };
  const auto join = [&](const std::string& id, const std::string& storage) {
    put(kKeys.live(id) + "/1", encode(Profile{.storage = storage}));
    board.review(Instant());
    board.settle(SIZE_MAX);
  };
  put(kKeys.definition(), encode(comparing(3)));
  for (const std::string id : {"a", "b", "c"}) put(kKeys.member(id), encode(Profile{.storage = id}));
  put(kKeys.owners(0), R"({"format":1,"ids":["a","b","c"],"tracks_holders":true})");
  put(kKeys.holders(0), encode(Holders{.epoch = 1, .current = {{"a", "a"}, {"b", "b"}, {"c", "c"}}}));
  join("A", "a");
  ASSERT_EQ(board.next_steps(1).size(), 1U);
  join("B", "b");
  const PlanJob job = board.plan_job();
  std::vector<std::string> present;
  for (const HostIndex host : job.input.present.row(0)) present.push_back(job.hosts[host]->id);
  EXPECT_THAT(present, testing::UnorderedElementsAre("A", "B", "c"));
}

const Definition kTrusting{.partitions = 1,
                           .delay = {},
                           .max_absent_percent = 100,
                           .strictness = kStrict,
                           .extensions = {.trusts_holders = true}};

TEST_F(VersionsTest, WithoutVersionsANewIdOnlyBeginsTheNextEpoch) {
  define(kTrusting);
  start("a", {.storage = "disk"});
  run();
  crash("a");
  prefer("b");
  start("b", {.storage = "other"});
  start("c", {.storage = "disk"});
  run(seconds(5));
  EXPECT_EQ(primary(), "");
  etcd_.put(kKeys.holders(0), encode(Holders{.epoch = 1, .former = {{{"a", "disk"}, 1}}}));
  run();
  EXPECT_EQ(record(), "2: c/a");
}

TEST_F(VersionsTest, PartitionThatBeginsOnItsOldStorageIsPlannedThere) {
  define(kTrusting);
  start("a", {.storage = "disk"});
  run();
  crash("a");
  for (const std::string id : {"b", "c", "d", "e"}) start(id, {.storage = id == "d" ? "disk" : id});
  run(seconds(5));
  etcd_.put(kKeys.holders(0), encode(Holders{.epoch = 1, .former = {{{"a", "disk"}, 1}}}));
  run(seconds(5));
  EXPECT_EQ(primary(), "d");
  for (const std::string id : {"b", "c", "e"}) EXPECT_EQ(at(id).count("replica"), 0) << id;
}

}  // namespace witan::placement::participant_test
