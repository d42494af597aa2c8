#include "core/node/data_directory.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "core/node/bootstrap.h"
#include "core/node/state/snapshots.h"
#include "core/node/testing/cluster.h"
#include "core/store/builder.h"
#include "core/wal/snapshot_files.h"

namespace witan::node {
namespace {

using testing::Cluster;
using ::testing::HasSubstr;

constexpr store::Revision kRevision(int64_t{7} << 32);

// The root and the nodes /n0 to /n9; a session owns one of them.
std::unique_ptr<store::Store> some_state() {
  store::StoreBuilder builder(kRevision);
  EXPECT_TRUE(builder.add_session(store::LeaseId(-5), 30'000));
  EXPECT_TRUE(builder.add_znode(
      {.path = "/", .stat = {.children_changed = kRevision - 1, .children_ever = 12, .children = 11}}));
  for (int i = 0; i < 10; ++i) {
    const std::string path = fmt::format("/n{}", i);
    const store::Revision at = kRevision - 20 + i;
    const store::ZnodeStat stat{
        .created = at, .modified = at, .children_changed = at, .owner = store::LeaseId(i == 3 ? -5 : 0)};
    EXPECT_TRUE(builder.add_znode({.path = path, .value = Blob(std::string(900, 'v')), .stat = stat}));
  }
  auto store = builder.finish();
  EXPECT_TRUE(store) << store.error().message;
  return std::move(*store);
}

Options single_member_options(Options options = {}) {
  options.data_dir = "data";
  options.log_segment_bytes = 8192;
  options.initial_cluster = {{.name = options.name, .peer_url = options.peer_url}};
  return options;
}

Result<> no_check(const store::Store&) { return {}; }

Result<Identity> create_cluster(const Options& options, env::Disk& disk) {
  return create_cluster_from_state(options, {.disk = disk, .seed = 3}, some_state(), no_check);
}

TEST(DataDirectory, MemberStartsFromExistingDataAndOthersCanJoin) {
  Cluster cluster(2, [](Options& options) {
    if (options.name == "n1") {
      options = single_member_options(options);
    } else {
      options.join_existing = true;
    }
  });
  const auto identity = create_cluster(cluster[0].options(), cluster[0].disk());
  ASSERT_TRUE(identity) << identity.error().message;
  cluster[0].start();
  ASSERT_TRUE(cluster.run_until([&] { return cluster.status(cluster[0]).leader == cluster[0].id(); }));
  EXPECT_EQ(cluster[0].id(), identity->member);
  EXPECT_EQ(cluster.local(cluster[0], "/n7"), std::string(900, 'v'));
  const auto put = cluster.put(cluster[0], "/n7", "new");
  ASSERT_TRUE(put && std::holds_alternative<Done>(*put));
  EXPECT_GT(std::get<Done>(*put).reply.revision, kRevision);

  std::optional<bool> added;
  cluster[0].client().change_members(Caller::member(),
                                     AddMember{.peer_urls = {cluster[1].options().peer_url}, .learner = true},
                                     [&](const auto& result) { added = result.has_value(); });
  ASSERT_TRUE(cluster.run_until([&] { return added.has_value(); }));
  ASSERT_TRUE(*added);
  cluster[1].start();
  EXPECT_TRUE(cluster.run_until([&] { return cluster.local(cluster[1], "/n7") == "new"; }));
  EXPECT_EQ(cluster.local(cluster[1], "/n3"), std::string(900, 'v'));
  cluster[0].kill();
  cluster[0].start();
  EXPECT_TRUE(cluster.run_until([&] { return cluster.local(cluster[0], "/n7") == "new"; }));
}

TEST(DataDirectory, MustBeVacantToStartACluster) {
  testing::MemoryDisk disk;
  const Options options = single_member_options();
  Options many = options;
  many.initial_cluster.push_back({.name = "n2", .peer_url = "http://10.0.0.2:2380"});
  EXPECT_THAT(create_cluster(many, disk).error().message, HasSubstr("a cluster of one member"));
  Options joins = options;
  joins.join_existing = true;
  EXPECT_EQ(create_cluster(joins, disk).error().code, Code::Invalid);
  disk.put("data/notes.txt", "mine");
  EXPECT_THAT(create_cluster(options, disk).error().message, HasSubstr("it contains notes.txt"));
  EXPECT_EQ(disk.paths(), std::vector<std::string>{"data/notes.txt"});
  ASSERT_TRUE(disk.remove("data/notes.txt"));
  disk.put("data/log/rest", "left by an interrupted start");
  ASSERT_TRUE(create_cluster(options, disk));
  EXPECT_EQ(create_cluster(options, disk).error().code, Code::Exists);
}

TEST(DataDirectory, WithLostAndFoundIsVacant) {
  testing::MemoryDisk disk;
  disk.put("data/lost+found/#12", "");
  disk.put("data/lost+found", "");
  EXPECT_TRUE(create_cluster(single_member_options(), disk));
}

// The state of another cluster, whose log has a hundred entries.
Backup some_backup(std::string checksum = "checksum") {
  auto store = some_state();
  store->advance(100);
  return {.store = std::move(store), .checksum = std::move(checksum), .revision_bump = 0};
}

TEST(DataDirectory, MembersFromOneBackupFormOneCluster) {
  Cluster cluster(3, [](Options& options) { options.log_segment_bytes = 8192; });
  std::vector<uint64_t> ids;
  for (size_t i = 0; i < cluster.size(); ++i) {
    const DiskContext context{.disk = cluster[i].disk(), .seed = i};
    const auto identity = create_member_from_backup(cluster[i].options(), context, some_backup());
    ASSERT_TRUE(identity) << identity.error().message;
    ids.push_back(identity->cluster_id);
  }
  EXPECT_EQ(ids, std::vector<uint64_t>(3, ids[0]));
  cluster.start();
  testing::Member* const leader = cluster.leader();
  ASSERT_NE(leader, nullptr);
  const auto put = cluster.put(*leader, "/n7", "new");
  ASSERT_TRUE(put && std::holds_alternative<Done>(*put));
  for (size_t i = 0; i < cluster.size(); ++i) {
    EXPECT_TRUE(cluster.run_until([&] { return cluster.local(cluster[i], "/n7") == "new"; }));
    EXPECT_EQ(cluster.local(cluster[i], "/n3"), std::string(900, 'v'));
  }
}

TEST(DataDirectory, DifferentBackupGivesADifferentClusterId) {
  const auto cluster_of = [](Backup backup) {
    testing::MemoryDisk disk;
    const auto identity =
        create_member_from_backup(single_member_options(), {.disk = disk, .seed = 3}, std::move(backup));
    EXPECT_TRUE(identity);
    return identity->cluster_id;
  };
  const uint64_t one = cluster_of(some_backup());
  EXPECT_EQ(cluster_of(some_backup()), one);
  EXPECT_NE(cluster_of(some_backup("another!")), one);
  Backup bumped = some_backup();
  bumped.revision_bump = 5;
  EXPECT_NE(cluster_of(std::move(bumped)), one);
  testing::MemoryDisk disk;
  EXPECT_NE(create_cluster(single_member_options(), disk)->cluster_id, one);
}

TEST(DataDirectory, StaysVacantIfTheCheckFails) {
  testing::MemoryDisk disk;
  const auto reject = [](const store::Store& store) {
    EXPECT_EQ(store.revision(), kRevision);
    EXPECT_EQ(store.lease_keys(store::LeaseId(-5)).size(), 1u);
    return Result<>(fail(Code::Corrupt, "no"));
  };
  const auto refused =
      create_cluster_from_state(single_member_options(), {.disk = disk, .seed = 3}, some_state(), reject);
  EXPECT_EQ(refused.error().message, "no");
  EXPECT_FALSE(read_identity(disk, "data")->has_value());
  EXPECT_TRUE(check_vacant(single_member_options(), disk));
}

TEST(DataDirectory, OnlyAJoinerStartsOnDataThatHasLostItsIdentityAndKeepsThatData) {
  testing::MemoryDisk disk;
  const Options options = single_member_options();
  Identity identity = create_cluster(options, disk).value();
  ASSERT_TRUE(disk.remove("data/identity"));
  const auto files = disk.paths();
  EXPECT_THAT(check_vacant(options, disk).error().message, HasSubstr("put that file back"));
  EXPECT_EQ(initialize_directory(options, {.disk = disk}, identity).error().code, Code::Exists);
  EXPECT_EQ(disk.paths(), files);
  identity.initial_configuration.clear();
  const auto snapshots = disk.list("data/snapshots").value();
  ASSERT_FALSE(snapshots.empty());
  EXPECT_TRUE(initialize_directory(options, {.disk = disk}, identity));
  EXPECT_EQ(disk.list("data/former-" + identity.directory_uuid + "/snapshots").value(), snapshots);
  EXPECT_FALSE(disk.list("data/former-" + identity.directory_uuid + "/log").value().empty());
}

TEST(DataDirectory, FounderReplacesTheLogOfAnInterruptedStart) {
  testing::MemoryDisk disk;
  const Options options = single_member_options();
  const Identity identity = make_initial_identity(options, "uuid").value();
  ASSERT_TRUE(disk.make_directory("data") && initialize_directory(options, {.disk = disk}, identity));
  ASSERT_TRUE(disk.remove("data/identity"));
  EXPECT_TRUE(initialize_directory(options, {.disk = disk}, identity));
}

// After a power failure, the directory has a complete state and an identity, or no identity.
TEST(DataDirectory, IsCompleteOrVacantAfterAPowerFailure) {
  Rng rng(5);
  int whole = 0;
  int vacant = 0;
  int refused = 0;
  const auto look = [&](testing::MemoryDisk& disk) {
    const auto identity = read_identity(disk, "data");
    ASSERT_TRUE(identity) << identity.error().message;
    if (!identity->has_value()) {
      ++vacant;
      EXPECT_TRUE(check_vacant(single_member_options(), disk));
      // A start would otherwise create an empty cluster in the remaining files.
      const bool touched =
          std::ranges::any_of(disk.paths(), [](const std::string& path) { return path != "data/lock"; });
      if (touched) {
        ++refused;
        EXPECT_THAT(check_unfinished_change(disk, "data").error().message, HasSubstr("run the command again"));
      }
      return;
    }
    EXPECT_TRUE(check_unfinished_change(disk, "data"));
    ++whole;
    auto files = wal::SnapshotFiles::open(disk, "data/snapshots", {});
    ASSERT_TRUE(files);
    const auto loaded = load_newest(**files);
    ASSERT_TRUE(loaded && *loaded);
    EXPECT_EQ((*loaded)->store->revision(), kRevision);
    wal::LogOptions options = log_options(single_member_options(), 3);
    options.snapshot_index = (*loaded)->meta.index;
    options.may_create = false;
    const auto log = wal::Log::open(disk, "data/log", options, {});
    ASSERT_TRUE(log) << log.error().message;
    EXPECT_EQ(log->log->last_index(), (*loaded)->meta.index);
    EXPECT_TRUE(log->entries.empty());
  };
  bool over = false;
  for (uint64_t operation = 0; !over; ++operation) {
    testing::MemoryDisk disk;
    disk.fail_at(operation, true, "power failure");
    over = create_cluster(single_member_options(), disk).has_value();
    disk.heal();
    disk.after_power_failure(rng, look);
    if (HasFatalFailure()) FAIL() << "after " << operation << " operations";
  }
  EXPECT_GT(whole, 0);
  EXPECT_GT(vacant, 10);
  EXPECT_GT(refused, 10);
}

}  // namespace
}  // namespace witan::node
