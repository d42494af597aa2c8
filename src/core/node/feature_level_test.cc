// The rise of the feature level and the check of replays, on whole members (core C5).
#include "core/store/feature_level.h"

#include <set>
#include <string>
#include <variant>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "core/node/identity.h"
#include "core/node/state/replay_check.h"
#include "core/node/survivor.h"
#include "core/node/testing/cluster.h"

namespace witan::node::feature_level_test {
namespace {

using testing::Cluster;
using ::testing::HasSubstr;
using testing::is_done;
using testing::Member;

constexpr store::LeaseGrant kOfConsul{.kind = store::LeaseKind::Consul, .ttl_ms = 600'000};

void let_run(Cluster& cluster) {
  cluster.run_until([] { return false; }, seconds(5));
}

uint32_t level_on_disk(Member& member) {
  testing::MemoryDisk disk = member.disk().copy();
  return read_survivor("data", {.disk = disk}).value().store->level();
}

void restart(Cluster& cluster, Member& member, uint32_t limit) {
  if (member.running()) member.kill();
  member.set_max_feature_level(limit);
  member.start();
  let_run(cluster);
}

AppliedState applied_of(Member& member) {
  const uint64_t cluster_id = read_identity(member.disk(), "data").value()->cluster_id;
  return read_applied_state(member.disk(), "data", cluster_id).value();
}

TEST(LevelRise, ANewClusterDoesNotWaitForItsLastFounder) {
  Cluster cluster(3);
  cluster[0].start();
  cluster[1].start();
  let_run(cluster);
  EXPECT_EQ(level_on_disk(cluster[0]), store::kFeatureLevel);
}

// The grants wait at all members before the first election, so they would otherwise precede the marks in the log.
TEST(LevelRise, AClusterThatIsFoundedLaterRepeatsNoLeaseId) {
  std::set<int64_t> ids;
  for (const int founded_s : {0, 10}) {
    Cluster cluster(3);
    cluster.run_until([] { return false; }, seconds(founded_s));
    cluster.start();
    for (size_t i = 0; i < cluster.size(); ++i) {
      cluster[i].client().propose(Caller::member(), store::LeaseGrant{.ttl_ms = 600'000}, [&ids](Outcome outcome) {
        ids.insert(std::get<store::LeaseGrantResult>(std::get<Done>(outcome).reply.result).id.value);
      });
    }
    let_run(cluster);
  }
  EXPECT_EQ(ids.size(), 6u);
}

TEST(LevelRise, SessionsOpenAfterProposalsHaveWaitedForTheFirstRise) {
  constexpr store::SessionOpen kOpen{.member_number = 1, .ttl_ms = 60'000};
  Cluster cluster(3);
  cluster.start();
  EXPECT_TRUE(std::holds_alternative<NotApplied>(cluster.propose(cluster[0], kOpen).value()));
  EXPECT_TRUE(is_done(cluster.put(cluster[0], "k", "v")));
  EXPECT_TRUE(is_done(cluster.propose(cluster[0], kOpen)));
}

// A limit below the minimum stands for a member of the previous release, whose operator has set that limit.
TEST(LevelRise, NoWriteIsAcceptedWhileAMemberLimitsTheLevelBelowTheMinimum) {
  Cluster cluster(3, [](Options& options) { options.max_feature_level = store::kMinFeatureLevel - 1; });
  cluster.start();
  let_run(cluster);
  restart(cluster, cluster[0], store::kFeatureLevel);
  restart(cluster, cluster[1], store::kFeatureLevel);
  EXPECT_FALSE(is_done(cluster.put(cluster[0], "k", "v")));
  EXPECT_EQ(level_on_disk(cluster[0]), store::kMinFeatureLevel - 1);
  restart(cluster, cluster[2], store::kFeatureLevel);
  EXPECT_EQ(cluster.local(cluster[0], "k"), "");
  EXPECT_TRUE(is_done(cluster.put(cluster[0], "k", "v")));
}

TEST(LevelRise, OneMemberHoldsTheLevelAndNewerFeaturesAreRefused) {
  const store::Txn newer{.despite_hold = true};
  Cluster cluster(3, [](Options& options) { options.max_feature_level = store::kMinFeatureLevel; });
  cluster.start();
  let_run(cluster);
  restart(cluster, cluster[0], store::kFeatureLevel);
  restart(cluster, cluster[1], store::kFeatureLevel);
  const auto refused = cluster.propose(cluster[0], newer);
  EXPECT_THAT(std::get<NotApplied>(refused.value()).message, HasSubstr("needs feature level 14"));
  restart(cluster, cluster[2], store::kFeatureLevel);
  EXPECT_TRUE(is_done(cluster.propose(cluster[0], newer)));
}

// n1 may have gone back to the previous release while it is stopped.
TEST(LevelRise, AQuorumReachesTheMinimumAndAStoppedMemberPreventsMore) {
  Cluster cluster(3, [](Options& options) { options.max_feature_level = 4; });
  cluster.start();
  let_run(cluster);
  cluster[0].kill();
  restart(cluster, cluster[1], store::kFeatureLevel);
  restart(cluster, cluster[2], store::kFeatureLevel);
  EXPECT_TRUE(is_done(cluster.propose(cluster[1], kOfConsul)));
  EXPECT_EQ(level_on_disk(cluster[1]), store::kMinFeatureLevel);
  restart(cluster, cluster[0], store::kFeatureLevel);
  EXPECT_EQ(level_on_disk(cluster[1]), store::kFeatureLevel);
}

TEST(LevelRise, AMemberWithoutEvidenceTakesTheFirstLevelOfTheOthers) {
  Cluster cluster(2, [](Options& options) { options.max_feature_level = 2; });
  cluster.start();
  let_run(cluster);
  cluster[0].kill();
  AppliedState applied = applied_of(cluster[0]);
  applied.first_level = 4;
  ASSERT_TRUE(write_applied_state(cluster[0].disk(), "data", applied));
  restart(cluster, cluster[0], 2);
  EXPECT_EQ(level_on_disk(cluster[1]), 4u);
}

TEST(ReplayCheckTest, ASingleMemberStopsIfItsReplayDiffers) {
  Cluster cluster(1, [](Options& options) { options.max_feature_level = store::kMinFeatureLevel; });
  Member& member = cluster[0];
  cluster.start();
  ASSERT_TRUE(is_done(cluster.put(member, "k", "v")));
  let_run(cluster);
  member.kill();
  const AppliedState right = applied_of(member);
  AppliedState other = right;
  ++other.digest.low;
  ASSERT_TRUE(write_applied_state(member.disk(), "data", other));
  EXPECT_FALSE(read_survivor("data", {.disk = member.disk()}));

  restart(cluster, member, store::kFeatureLevel);
  EXPECT_THAT(member.fatal().value().message, HasSubstr("gives another state"));
  EXPECT_EQ(applied_of(member), other);
  ASSERT_TRUE(write_applied_state(member.disk(), "data", right));
  EXPECT_EQ(level_on_disk(member),
            store::kMinFeatureLevel);  // so the program that ran before still opens the directory
}

TEST(ReplayCheckTest, ATornOrForeignFileIsIgnored) {
  testing::MemoryDisk disk;
  const AppliedState state{
      .cluster_id = 1, .index = raft::Index(2), .term = raft::Term(3), .digest = {4, 5}, .first_level = 4};
  ASSERT_TRUE(write_applied_state(disk, "d", state));
  EXPECT_EQ(read_applied_state(disk, "d", 1), state);
  EXPECT_FALSE(read_applied_state(disk, "d", 2));
  const std::string whole = disk.bytes("d/applied");
  for (size_t i = 0; i < whole.size(); ++i) {
    disk.put("d/applied", whole.substr(0, i));
    EXPECT_FALSE(read_applied_state(disk, "d", 1)) << i;
    disk.put("d/applied", whole);
    disk.bytes("d/applied")[i] ^= 1;
    EXPECT_FALSE(read_applied_state(disk, "d", 1)) << i;
  }
}

}  // namespace
}  // namespace witan::node::feature_level_test
