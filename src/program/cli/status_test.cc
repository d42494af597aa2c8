#include "program/cli/status.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "services/status/member_metrics.h"

namespace witan::cli {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

MemberStatus member(uint64_t id, uint64_t leader, uint64_t applied) {
  return {.id = MemberId(id),
          .name = "n" + std::to_string(id),
          .address = "h:" + std::to_string(id),
          .version = "3.7.1",
          .leader = MemberId(leader),
          .term = 4,
          .committed = applied,
          .applied = applied,
          .revision = 9,
          .size = 3 << 20,
          .in_use = 1000,
          .clock_ms = 20};
}

ClusterStatus three() { return {.id = 0xc1, .members = {member(1, 2, 90), member(2, 2, 100), member(3, 2, 100)}}; }

TEST(StatusTest, AClusterWithoutProblemsIsHealthy) {
  ClusterStatus cluster = three();
  cluster.members[0].witan_version = "0.2.0";
  cluster.members[0].commit = "1234abc";
  cluster.members[0].feature_level = 4;
  cluster.members[0].max_feature_level = 5;
  EXPECT_THAT(problems_of(cluster), IsEmpty());
  EXPECT_EQ(text_of(cluster),
            "cluster c1, 3 members, leader n2 in term 4, revision 9\n\n"
            "MEMBER  ADDRESS  ROLE      BEHIND  SIZE     IN USE  QUOTA  CLOCK  VERSION  WITAN  COMMIT   LEVEL\n"
            "n1      h:1      follower  10      3.0 MiB  1000 B  none   +0 ms  3.7.1    0.2.0  1234abc  4/5\n"
            "n2      h:2      leader    0       3.0 MiB  1000 B  none   +0 ms  3.7.1    -      -        -\n"
            "n3      h:3      follower  0       3.0 MiB  1000 B  none   +0 ms  3.7.1    -      -        -\n\n"
            "not checked, because not reported: the links of n1, n2, n3\n"
            "healthy\n");
}

TEST(StatusTest, EachProblemIsReportedOnceWithTheMembersName) {
  ClusterStatus cluster = three();
  cluster.members[0].clock_ms = -3600'000;
  for (size_t i : {0, 1}) cluster.members[i].errors = {"memberID:3 alarm:NOSPACE"};
  cluster.members[2] = {.id = MemberId(3), .name = "n3", .address = "h:3", .error = "connection refused"};
  EXPECT_THAT(problems_of(cluster),
              ElementsAre("n3 does not answer: connection refused",
                          "the clock of n1 differs from the majority's by -3600.0 s", "alarm NOSPACE of n3"));
  EXPECT_THAT(json_of(cluster), HasSubstr(R"("name":"n3","address":"h:3","reachable":false,"role":"unreachable",)"
                                          R"("error":"connection refused"})"));
}

TEST(StatusTest, LeaderThatOnlyTheMembersReachIsNamed) {
  ClusterStatus cluster = three();
  cluster.members[1] = {.id = MemberId(2), .name = "n2", .address = "h:2", .error = "connection refused"};
  EXPECT_THAT(text_of(cluster), HasSubstr("3 members, leader n2 according to n1\n"));
  for (size_t i : {0, 2}) cluster.members[i].refusal = "no answer within 2 s";
  EXPECT_THAT(text_of(cluster), HasSubstr("3 members, no leader\n"));
}

TEST(StatusTest, ExitCodesTellADegradedClusterFromOneThatDoesNotServe) {
  ClusterStatus cluster = three();
  EXPECT_EQ(verdict_of(cluster), Verdict::Healthy);
  cluster.members[2].error = "connection refused";
  EXPECT_EQ(verdict_of(cluster), Verdict::Degraded);
  EXPECT_THAT(text_of(cluster), HasSubstr("DEGRADED: the cluster serves its clients, but\n  n3 does not answer: "));

  // A leader that has just lost its majority still says that it leads.
  for (size_t i : {0, 1}) cluster.members[i].refusal = "no answer within 2 s";
  EXPECT_EQ(verdict_of(cluster), Verdict::NotServing);
  EXPECT_THAT(problems_of(cluster), ::testing::Contains("n2 does not answer reads: no answer within 2 s"));
  EXPECT_THAT(json_of(cluster), HasSubstr(R"("verdict":"not serving")"));

  cluster = three();
  cluster.members[1].errors = {"memberID:1 alarm:NOSPACE"};
  EXPECT_EQ(verdict_of(cluster), Verdict::NotServing) << "writes are refused";
  EXPECT_EQ(verdict_of(ClusterStatus()), Verdict::NotServing);
}

TEST(StatusTest, MissingBackupIsNamedBeforeTheVerdict) {
  ClusterStatus cluster = three();
  health::read_metrics({.text = "\nwitan_backup_known 0\n"}, cluster.members[0]);
  EXPECT_THAT(text_of(cluster), ::testing::ContainsRegex("there is no backup yet.*\nhealthy\n$"));
  EXPECT_THAT(json_of(cluster), HasSubstr(R"("backup_known":false)"));
  health::read_metrics({.text = "\nwitan_backup_age_seconds 3\n"}, cluster.members[1]);
  EXPECT_THAT(json_of(cluster), HasSubstr(R"("backup_age_s":3,"backup_known":true)"));
}

TEST(StatusTest, LeaderIsTheOneWithTheHighestTerm) {
  ClusterStatus cluster = three();
  cluster.members[0].leader = MemberId(1);
  cluster.members[0].term = 3;
  EXPECT_EQ(cluster.leader()->name, "n2");
}

}  // namespace
}  // namespace witan::cli
