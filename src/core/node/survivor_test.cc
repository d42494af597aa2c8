#include "core/node/survivor.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "core/node/testing/cluster.h"
#include "core/wal/snapshot_files.h"

namespace witan::node {
namespace {

using testing::Cluster;
using ::testing::HasSubstr;

Result<Identity> recover(const std::string& data_dir, env::Disk& disk, uint64_t seed = 7, int64_t bump = 0) {
  const DiskContext context{.disk = disk, .seed = seed};
  auto survivor = TRY(read_survivor(data_dir, context));
  return create_cluster_from_survivor(data_dir, context, std::move(survivor), bump);
}

// Writes `entries` keys, waits until all members have them, and stops all members.
void fill(Cluster& cluster, int entries) {
  cluster.start();
  ASSERT_NE(cluster.leader(), nullptr);
  for (int i = 0; i < entries; ++i) {
    const auto put = cluster.put(*cluster.leader(), fmt::format("/k{}", i), "v");
    ASSERT_TRUE(put && std::holds_alternative<Done>(*put));
  }
  const std::string last = fmt::format("/k{}", entries - 1);
  for (size_t i = 0; i < cluster.size(); ++i) {
    ASSERT_TRUE(cluster.run_until([&] { return cluster.local(cluster[i], last) == "v"; }));
  }
  for (size_t i = 0; i < cluster.size(); ++i) cluster[i].kill();
}

TEST(Survivor, ReadingReturnsTheStateAndWritesNothing) {
  Cluster cluster(3);
  fill(cluster, 5);
  testing::MemoryDisk& disk = cluster[1].disk();
  const std::string& data_dir = cluster[1].options().data_dir;
  disk.put(data_dir + "/snapshots/1.tmp", "half");
  const uint64_t operations = disk.operations();
  const auto survivor = read_survivor(data_dir, {.disk = disk});
  ASSERT_TRUE(survivor) << survivor.error().message;
  EXPECT_EQ(disk.operations(), operations) << "reading must not write";
  EXPECT_EQ(survivor->identity.name, "n2");
  EXPECT_EQ(survivor->store->revision(), store::Revision(6));
  EXPECT_EQ(survivor->store->applied_index(), survivor->last_index.value);
  EXPECT_EQ(survivor->configuration.members.size(), 3u);
  EXPECT_GT(survivor->store->largest_stamp().ms, 0);
}

TEST(Survivor, RecoveryDuringARemovalListsExactlyTheOthersAsRemoved) {
  for (size_t leaving = 0; leaving < 3; ++leaving) {  // one of the three is the survivor
    Cluster cluster(3);
    fill(cluster, 5);
    const std::string& data_dir = cluster[0].options().data_dir;
    const DiskContext context{.disk = cluster[0].disk(), .seed = 7};
    auto survivor = read_survivor(data_dir, context);
    ASSERT_TRUE(survivor);
    raft::Configuration& joint = survivor->configuration;
    joint.joint = true;
    std::vector<MemberId> others;
    for (raft::Member& member : joint.members) {
      member.outgoing = raft::Suffrage::Voter;
      if (member.id != survivor->identity.member) others.push_back(member.id);
    }
    joint.members[leaving].incoming = raft::Suffrage::None;
    joint.removed = {joint.members[leaving].id};
    ASSERT_TRUE(create_cluster_from_survivor(data_dir, context, std::move(*survivor), 0));
    const auto recovered = read_survivor(data_dir, context);
    ASSERT_TRUE(recovered) << recovered.error().message;
    EXPECT_EQ(recovered->configuration.removed, others);
  }
}

TEST(Survivor, RecoveredMemberIsASeparateCluster) {
  Cluster cluster(3);
  fill(cluster, 5);
  const auto before = read_identity(cluster[0].disk(), cluster[0].options().data_dir);
  const auto identity = recover(cluster[0].options().data_dir, cluster[0].disk());
  ASSERT_TRUE(identity) << identity.error().message;
  EXPECT_NE(identity->cluster_id, (*before)->cluster_id);
  EXPECT_EQ(identity->member, (*before)->member);
  cluster[0].start();
  ASSERT_TRUE(cluster.run_until([&] { return cluster.status(cluster[0]).leader == cluster[0].id(); }));
  EXPECT_EQ(cluster.local(cluster[0], "/k4"), "v");
  // The two other members are a majority of the old cluster. They can continue, separately from the new cluster.
  cluster[1].start();
  cluster[2].start();
  ASSERT_TRUE(cluster.run_until([&] {
    const MemberId leader = cluster.status(cluster[1]).leader;
    return leader == cluster[1].id() || leader == cluster[2].id();
  }));
  const auto put = cluster.put(cluster[0], "/new", "1");
  ASSERT_TRUE(put && std::holds_alternative<Done>(*put));
  EXPECT_EQ(cluster.local(cluster[1], "/new"), "");
  EXPECT_EQ(cluster.status(cluster[0]).leader, cluster[0].id());
  cluster[0].kill();
  cluster[0].start();
  EXPECT_TRUE(cluster.run_until([&] { return cluster.local(cluster[0], "/new") == "1"; }));
}

TEST(Survivor, OtherDirectoriesAreRejected) {
  testing::MemoryDisk disk;
  disk.put("notes/a.txt", "mine");
  EXPECT_THAT(recover("notes", disk).error().message, HasSubstr("is not the data directory of a member"));
  EXPECT_THAT(recover("elsewhere", disk).error().message, HasSubstr("is not the data directory of a member"));
  EXPECT_EQ(disk.paths(), std::vector<std::string>{"notes/a.txt"});
}

// After an error the directory is unchanged. After a power failure the recovery can be repeated.
TEST(Survivor, FailureDuringRecoveryLosesNothing) {
  Cluster cluster(3);
  fill(cluster, 3);
  const std::string& data_dir = cluster[0].options().data_dir;
  const uint64_t old_cluster = (*read_identity(cluster[0].disk(), data_dir))->cluster_id;
  Rng rng(5);
  int recovered = 0;
  int untouched = 0;
  const auto look = [&](testing::MemoryDisk& disk) {
    const auto identity = read_identity(disk, data_dir);
    ASSERT_TRUE(identity && *identity);
    const auto survivor = read_survivor(data_dir, {.disk = disk});
    ASSERT_TRUE(survivor) << survivor.error().message;
    EXPECT_EQ(survivor->store->revision(), store::Revision(4));
    const bool is_alone = survivor->configuration.members.size() == 1;
    ++(is_alone ? recovered : untouched);
    // A single member with the old cluster id would elect itself, although the old cluster may have another leader.
    EXPECT_FALSE(is_alone && (*identity)->cluster_id == old_cluster);
  };
  bool over = false;
  for (uint64_t operation = 0; !over; ++operation) {
    testing::MemoryDisk disk = cluster[0].disk().copy();
    disk.fail_at(disk.operations() + operation, true, "power failure");
    over = recover(data_dir, disk).has_value();
    disk.heal();
    disk.after_power_failure(rng, look);
    ASSERT_FALSE(HasFatalFailure()) << "after " << operation << " operations";

    testing::MemoryDisk full = cluster[0].disk().copy();
    full.fail_at(full.operations() + operation, false, "no space");
    if (const auto done = recover(data_dir, full);
        !done && done.error().message.find("partly changed") == std::string::npos) {
      EXPECT_EQ((*read_identity(full, data_dir))->cluster_id, old_cluster);
    }
    full.heal();
    EXPECT_TRUE(recover(data_dir, full));
  }
  EXPECT_GT(recovered, 0);
  EXPECT_GT(untouched, 5);
}

}  // namespace
}  // namespace witan::node
