#include "simulation/sim/verdicts/expectation.h"

#include <string>

#include <gtest/gtest.h>

namespace witan::sim {
namespace {

health::ClusterStatus three_sound_members() {
  health::ClusterStatus cluster{.id = 1, .members = {}};
  for (const uint64_t id : {1, 2, 3})
    cluster.members.push_back({.id = MemberId(id), .name = "m" + std::to_string(id), .leader = MemberId(1)});
  return cluster;
}

std::string broken_rule(const health::ClusterStatus& cluster, const Expectation& expected) {
  const auto violation = check_verdict(cluster, expected);
  return violation ? std::string(violation->rule) : "";
}

TEST(VerdictChecker, HealthyIsRightOnlyWithoutAFaultOrWithAMildOne) {
  const health::ClusterStatus healthy = three_sound_members();
  EXPECT_EQ(broken_rule(healthy, {}), "");
  EXPECT_EQ(broken_rule(healthy, {.faulty = {"m2"}}), "");
  EXPECT_EQ(broken_rule(healthy, {.faulty = {"m2"}, .noticed = {"m2"}}), "verdict-noticed");
  EXPECT_EQ(broken_rule(healthy, {.conditions = {"two_clusters"}}), "verdict-named");
}

TEST(VerdictChecker, BlameOfASoundMemberIsRejected) {
  health::ClusterStatus cluster = three_sound_members();
  cluster.members[1].errors = {std::string(health::kDiskHangs)};
  EXPECT_EQ(broken_rule(cluster, {.faulty = {"m2"}, .noticed = {"m2"}}), "");
  EXPECT_EQ(broken_rule(cluster, {.faulty = {"m1"}}), "verdict-cause");
  EXPECT_EQ(broken_rule(cluster, {}), "verdict-cause");
}

TEST(VerdictChecker, AdviceAgainstTheStopOfTheFaultyMemberIsRejected) {
  health::ClusterStatus cluster = three_sound_members();
  cluster.members[0].stalled_followers = {MemberId(2), MemberId(3)};
  EXPECT_EQ(broken_rule(cluster, {.faulty = {"m1"}, .conditions = {"follower_stalled"}}), "verdict-advice");
}

TEST(VerdictChecker, WarningThatHasNoCauseIsRejected) {
  health::ClusterStatus cluster = three_sound_members();
  cluster.members[0].replication_fails = true;
  EXPECT_EQ(broken_rule(cluster, {}), "");
  EXPECT_EQ(broken_rule(cluster, {.absent = {"replication_fails"}}), "verdict-cause");
}

}  // namespace
}  // namespace witan::sim
