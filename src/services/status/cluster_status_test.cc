#include "services/status/cluster_status.h"

#include <string>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "services/status/member_metrics.h"

namespace witan::health {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

// n1 is the leader.
ClusterStatus with_clocks(const std::vector<int64_t>& clocks_ms) {
  ClusterStatus cluster{.id = 1, .members = {}};
  for (const int64_t clock_ms : clocks_ms) {
    const uint64_t id = cluster.members.size() + 1;
    cluster.members.push_back(
        {.id = MemberId(id), .name = "n" + std::to_string(id), .leader = MemberId(1), .clock_ms = clock_ms});
  }
  return cluster;
}

TEST(Verdict, WrongClockIsNamedAlsoIfItIsTheLeaders) {
  const auto only_n1 = ElementsAre("the clock of n1 differs from the majority's by +9.0 s");
  EXPECT_THAT(problems_of(with_clocks({9000, 0, 0})), only_n1);
  EXPECT_THAT(problems_of(with_clocks({9000, 0})), only_n1);
  EXPECT_THAT(problems_of(with_clocks({9000, 9000, 9000})), IsEmpty()) << "only this machine's clock is wrong";
  EXPECT_THAT(problems_of(with_clocks({9000, 9000})), IsEmpty());
}

TEST(Verdict, EvenNumberOfVotersIsAWarning) {
  ClusterStatus cluster = with_clocks({0, 0, 0, 0});
  EXPECT_THAT(warnings_of(cluster), ElementsAre("4 voters survive no more failures than 3: add or remove a voter"));
  EXPECT_EQ(condition_of(cluster), Condition::Healthy);
  cluster.members[3].learner = true;
  EXPECT_THAT(warnings_of(cluster), IsEmpty());
}

TEST(Verdict, LostQuorumNamesTheMembersToStart) {
  ClusterStatus cluster = with_clocks({0, 0, 0, 0, 0});
  cluster.members.push_back({.address = "mistyped:1", .error = "refused", .listed = false});
  EXPECT_EQ(cluster.failures_survived(), 2);
  for (const size_t index : {1, 2, 3, 4}) cluster.members[index].error = "refused";
  EXPECT_THAT(advice_for(cluster), IsEmpty()) << "n1 serves, so only this machine lacks the connections";
  cluster.members[0].refusal = "timeout";
  EXPECT_THAT(advice_for(cluster), ElementsAre(HasSubstr("2 of these members: n2, n3, n4, n5"), HasSubstr("recover")));
}

TEST(Verdict, SlowDiskIsAWarning) {
  ClusterStatus cluster = with_clocks({0, 0, 0});
  read_metrics({.text = "\nwitan_disk_slow_sync_ratio 0.75\n"}, cluster.members[1]);
  read_metrics({.text = "\nwitan_disk_slow_sync_ratio 0.25\nwitan_clock_seconds nan\n"}, cluster.members[2]);
  EXPECT_THAT(warnings_of(cluster), ElementsAre("the disk of n2 is slow: 75 % of its last syncs took more than 50 ms"));
  EXPECT_THAT(problems_of(cluster), IsEmpty());
}

TEST(Verdict, UnprotectedPeerPortOnLoopbackIsNamedOnlyUnderAccessControl) {
  const std::string local = "\nwitan_peer_port_unprotected{reach=\"machine\",port=\"2380\"} 1\n";
  const std::string open = "witan_peer_port_unprotected{reach=\"network\",port=\"8300\"} 1\n";
  ClusterStatus cluster = with_clocks({0, 0, 0});
  read_metrics({.text = local + "witan_access_enabled 0\n"}, cluster.members[0]);
  read_metrics({.text = local + "witan_access_enabled 1\n"}, cluster.members[1]);
  read_metrics({.text = local + open}, cluster.members[2]);
  EXPECT_THAT(warnings_of(cluster), ElementsAre(HasSubstr("of n2 (2380), n3 (8300) is unprotected")));
  EXPECT_EQ(condition_of(cluster), Condition::Healthy);
}

TEST(Verdict, TrialOfAccessControlIsOneWarning) {
  ClusterStatus cluster = with_clocks({0, 0, 0});
  read_metrics({.text = "\nwitan_access_trial 0\n"}, cluster.members[0]);
  read_metrics({.text = "\n"}, cluster.members[1]);
  EXPECT_THAT(warnings_of(cluster), IsEmpty());
  for (MemberStatus& member : cluster.members) read_metrics({.text = "\nwitan_access_trial 1\n"}, member);
  EXPECT_THAT(warnings_of(cluster), ElementsAre(HasSubstr("witan auth trial report")));
  EXPECT_THAT(json_of(cluster), HasSubstr(R"("access_trial":true)"));
  EXPECT_EQ(condition_of(cluster), Condition::Healthy);
}

}  // namespace
}  // namespace witan::health
