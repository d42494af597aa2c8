#include "core/node/consensus/leader_stats.h"

#include <vector>

#include <gtest/gtest.h>

#include "core/node/membership.h"

namespace witan::node {
namespace {

constexpr Instant kElected{1'000};

TEST(LeaderStats, SizesOfProposalsBeginAgainWithEachTerm) {
  LeaderStats stats;
  stats.restart(kElected);
  for (const size_t bytes : {20UL, 10UL, 30UL, 25UL}) stats.appended(bytes);
  const StateStats::Leader report = stats.report(kElected + seconds(5), {}, {});
  EXPECT_EQ(report.last_proposal, 25);
  EXPECT_EQ(report.min_proposal, 10);
  EXPECT_EQ(report.max_proposal, 30);
  EXPECT_EQ(report.since, seconds(5));
  stats.restart(kElected + seconds(9));
  EXPECT_EQ(stats.report(kElected + seconds(9), {}, {}).min_proposal, -1);
}

TEST(LeaderStats, CountsOnlyActiveMembersWithoutASnapshotAsSynced) {
  const raft::Configuration members = initial_configuration({{.name = "n1", .peer_url = "http://a:1"},
                                                             {.name = "n2", .peer_url = "http://b:2"},
                                                             {.name = "n3", .peer_url = "http://c:3"},
                                                             {.name = "n4", .peer_url = "http://d:4", .learner = true}},
                                                            "t");
  std::vector<raft::Progress> others;
  bool snapshotting = false;
  for (const raft::Member& member : members.members) {
    const bool learner = members.is_learner(member.id);
    others.push_back({.id = member.id, .recently_active = true, .snapshotting = !learner && snapshotting});
    if (!learner) snapshotting = true;  // the first voter receives entries, the others snapshots
  }
  const StateStats::Leader active = LeaderStats().report(kElected, members, others);
  EXPECT_EQ(active.followers, 3U);
  EXPECT_EQ(active.synced_followers, 1U);
  EXPECT_EQ(active.synced_learners, 1U);
  for (raft::Progress& peer : others) peer.recently_active = false;
  EXPECT_EQ(LeaderStats().report(kElected, members, others).followers, 0U);
}

}  // namespace
}  // namespace witan::node
