// Tests membership changes in running clusters (core M5, M5a, M5b).
#include <gtest/gtest.h>

#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "core/node/testing/cluster.h"

namespace witan::node {
namespace {

using testing::Cluster;
using testing::Member;

using Changed = std::expected<MembersChanged, MemberFailure>;

std::optional<Changed> change(Cluster& cluster, Member& by, MemberChange what, Duration patience = seconds(30)) {
  auto result = std::make_shared<std::optional<Changed>>();
  by.client().change_members(Caller::member(), std::move(what),
                             [result](Changed changed) { *result = std::move(changed); });
  cluster.run_until([&] { return result->has_value(); }, patience);
  return std::move(*result);
}

Member& another(Cluster& cluster, const Member& than) { return &cluster[0] == &than ? cluster[1] : cluster[0]; }

// Nothing more is committed before the second voter runs, and the operator starts it only after the answer (core M5a).
TEST(MemberChanges, AddingTheSecondVoterIsAnsweredBeforeItRuns) {
  Cluster cluster(1);
  cluster.start();
  ASSERT_NE(cluster.leader(), nullptr);
  const auto added = change(cluster, cluster[0], AddMember{{"http://10.0.0.2:2380"}}, seconds(1));
  ASSERT_TRUE(added && *added);
  EXPECT_EQ((*added)->members.size(), 2U);
}

TEST(MemberChanges, RemovalOfTheLeaderIsAnsweredByEveryMember) {
  for (const bool elsewhere : {true, false}) {
    Cluster cluster(3);
    cluster.start();
    Member* const leader = cluster.leader();
    ASSERT_NE(leader, nullptr);
    Member& asked = elsewhere ? another(cluster, *leader) : *leader;
    const auto removed = change(cluster, asked, RemoveMember{leader->id()}, seconds(1));
    ASSERT_TRUE(removed && *removed) << elsewhere;
    EXPECT_EQ((*removed)->members.size(), 2U);
  }
}

// Raft reports the two stopped members as active for an election timeout. Counting them would permit the removal of a
// third member, and the cluster would lose its quorum (core M5b).
TEST(MemberChanges, MembersThatJustStoppedAreNotCounted) {
  Cluster cluster(5);
  cluster.start();
  Member* const leader = cluster.leader();
  ASSERT_NE(leader, nullptr);
  std::vector<Member*> others;
  for (size_t i = 0; i < cluster.size(); ++i) {
    if (&cluster[i] != leader) others.push_back(&cluster[i]);
  }
  const MemberId dead = others[0]->id();
  others[0]->kill();
  others[1]->kill();
  const auto refused = change(cluster, *leader, RemoveMember{others[2]->id()});
  ASSERT_TRUE(refused.has_value());
  ASSERT_FALSE(refused->has_value());
  EXPECT_EQ(refused->error(), MemberFailure::Unhealthy);
  const auto removed = change(cluster, *leader, RemoveMember{dead}, seconds(1));
  EXPECT_TRUE(removed && *removed) << "a stopped member can be removed";
}

}  // namespace
}  // namespace witan::node
