#include "services/status/cluster_status.h"

#include <algorithm>
#include <bit>
#include <string>
#include <vector>

#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "foundation/base/rng.h"
#include "services/status/links.h"
#include "services/status/member_metrics.h"
#include "services/status/verdict.h"

namespace witan::health {
namespace {

using ::testing::AllOf;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::StartsWith;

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

TEST(Verdict, BracesInTheTextOfAMemberAreNoPlaceholders) {
  ClusterStatus cluster = with_clocks({0, 0, 0});
  cluster.members[1].name = "{reason}";
  cluster.members[1].error = "{name} {";
  EXPECT_THAT(problems_of(cluster), ElementsAre("{reason} does not answer: {name} {"));
}

TEST(Verdict, EvenNumberOfVotersIsAWarning) {
  ClusterStatus cluster = with_clocks({0, 0, 0, 0});
  EXPECT_THAT(warnings_of(cluster), ElementsAre("4 voters survive no more failures than 3: add or remove a voter"));
  EXPECT_EQ(verdict_of(cluster), Verdict::Healthy);
  cluster.members[3].learner = true;
  EXPECT_THAT(warnings_of(cluster), IsEmpty());
}

TEST(Verdict, OtherClusterAtTheSeedsIsOneFaultWithAdvice) {
  ClusterStatus cluster = with_clocks({0, 0, 0});
  for (MemberStatus& member : cluster.members) {
    read_metrics({"\nwitan_other_cluster_serves{address=\"10.0.0.2:2380\",cluster=\"ab\"} 1\n", {}, {}}, member);
  }
  EXPECT_EQ(verdict_of(cluster), Verdict::Degraded);
  EXPECT_THAT(problems_of(cluster), ElementsAre(HasSubstr("cluster ab answers at 10.0.0.2:2380, so")));
  EXPECT_THAT(advice_for(cluster), ElementsAre(HasSubstr("two-clusters-at-one-name")));
}

TEST(Verdict, ServerAtTheNameThatRejectsTheUserMayBeAnotherCluster) {
  ClusterStatus cluster = with_clocks({0, 0, 0});
  cluster.refusing_at_name.push_back({.address = "10.0.0.2:2379", .error = "refused"});
  EXPECT_EQ(verdict_of(cluster), Verdict::Unknown);
  cluster.refusing_at_name[0].fails_tls = true;
  EXPECT_EQ(verdict_of(cluster), Verdict::Healthy);
  EXPECT_THAT(warnings_of(cluster), ElementsAre(HasSubstr("10.0.0.2:2379 shares the name")));
}

// Returns the warnings of a healthy cluster whose members have these metrics.
std::vector<std::string> warnings_with(const std::vector<std::string>& pages) {
  ClusterStatus cluster = with_clocks({0, 0, 0});
  for (size_t i = 0; i < pages.size(); ++i) read_metrics({'\n' + pages[i] + '\n', {}, {}}, cluster.members[i]);
  EXPECT_EQ(verdict_of(cluster), Verdict::Healthy);
  return warnings_of(cluster);
}

// Each file has three letters: its oldest, its newest and its signing CA.
std::vector<std::string> warnings_with_files(std::initializer_list<std::string> files) {
  std::vector<std::string> pages;
  for (const std::string& file : files) {
    pages.push_back(
        fmt::format(R"(witan_cluster_file_info{{oldest="{}",newest="{}",signer="{}"}} 1)", file[0], file[1], file[2]));
  }
  return warnings_with(pages);
}

TEST(Verdict, RotationWarnsOfTheMembersThatAreBehind) {
  EXPECT_THAT(warnings_with_files({"aaa", "aaa", "aaa"}), IsEmpty());
  EXPECT_THAT(warnings_with_files({"aba", "aaa", "aaa"}), ElementsAre(HasSubstr("`add` has not reached n2, n3;")));
  EXPECT_THAT(warnings_with_files({"aba", "abb", "abb"}), ElementsAre(HasSubstr("`switch` has not reached n1;")));
  EXPECT_THAT(warnings_with_files({"bbb", "bbb", "abb"}), ElementsAre(HasSubstr("still give access at n3;")));
  EXPECT_THAT(warnings_with_files({"bcb", "bbb", "abb"}),
              ElementsAre(HasSubstr("still give access at n3;"), HasSubstr("`add` has not reached n2;")));
  EXPECT_THAT(warnings_with_files({"aba", "aca", "aba"}),
              ElementsAre(HasSubstr("n1, n3 and of n2 have different CAs")));
}

TEST(Verdict, NextStepOfARotationNeedsTheReportsOfAllMembers) {
  EXPECT_THAT(warnings_with_files({"aba", "aba", "aba"}), ElementsAre(HasSubstr("next step is `switch`")));
  EXPECT_THAT(warnings_with_files({"abb", "abb", "abb"}), ElementsAre(HasSubstr("next step is `drop`")));
  EXPECT_THAT(warnings_with_files({"abb", "abb"}), ElementsAre(HasSubstr("check the cluster file of n3")));
}

TEST(Verdict, ExpiringAuthorityIsCalledACa) {
  const std::string authority = R"(witan_certificate_expiry_seconds{kind="authority",use="clients"} 864000)";
  const std::string own = R"(witan_certificate_expiry_seconds{kind="own",use="clients"} 600)";
  EXPECT_THAT(warnings_with({authority, authority + '\n' + own}),
              ElementsAre(StartsWith("a certificate of n2 expires in 10 minutes:"),
                          StartsWith("the CA of n1, n2 expires in 10 days:")));
  ClusterStatus cluster = with_clocks({0});
  cluster.members[0].certificate_left_s = 100;
  cluster.members[0].authority_left_s = -1;
  EXPECT_THAT(problems_of(cluster), ElementsAre("the CA of n1 has expired"));
  EXPECT_THAT(json_of(cluster), HasSubstr(R"("certificate_expires_in_s":-1)"));
}

TEST(Verdict, DeadLinkAndFailingReplicationAreWarnings) {
  const std::string link = R"(witan_datacenter_reachable{datacenter="west"} )";
  EXPECT_THAT(warnings_with({link + "0", link + "1", link + "0"}), ElementsAre(HasSubstr("west is down at n1, n3:")));
  const auto fails = ElementsAre(HasSubstr("the replication from the primary datacenter fails"));
  EXPECT_THAT(warnings_with({"witan_datacenter_replication_failing 1"}), fails);
  EXPECT_THAT(warnings_with({"witan_datacenter_replication_age_seconds 21"}), fails);
  EXPECT_THAT(warnings_with({"witan_datacenter_replication_age_seconds 6"}), IsEmpty());
}

TEST(Verdict, LostQuorumNamesTheMembersToStart) {
  ClusterStatus cluster = with_clocks({0, 0, 0, 0, 0});
  cluster.members.push_back({.address = "mistyped:1", .error = "refused", .listed = false});
  EXPECT_EQ(cluster.failures_survived(), 2);
  for (const size_t index : {1, 2, 3, 4}) cluster.members[index].error = "refused";
  EXPECT_THAT(advice_for(cluster), IsEmpty()) << "n1 serves, so only this machine lacks the connections";
  cluster.members[0].refusal = "timeout";
  EXPECT_THAT(advice_for(cluster),
              ElementsAre(AllOf(HasSubstr("2 of these members: n2, n3, n4, n5"), HasSubstr("recover"))));
}

TEST(Verdict, SlowDiskIsAWarning) {
  ClusterStatus cluster = with_clocks({0, 0, 0});
  read_metrics({.text = "\nwitan_disk_slow_sync_ratio 0.75\n"}, cluster.members[1]);
  read_metrics({.text = "\nwitan_disk_slow_sync_ratio 0.25\nwitan_clock_seconds nan\n"}, cluster.members[2]);
  EXPECT_THAT(warnings_of(cluster),
              ElementsAre(StartsWith("the disk of n2 is slow: 75 % of its last syncs took more than 50 ms;")));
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
  EXPECT_EQ(verdict_of(cluster), Verdict::Healthy);
}

TEST(Verdict, TrialOfAccessControlIsOneWarning) {
  ClusterStatus cluster = with_clocks({0, 0, 0});
  read_metrics({.text = "\nwitan_access_trial 0\n"}, cluster.members[0]);
  read_metrics({.text = "\n"}, cluster.members[1]);
  EXPECT_THAT(warnings_of(cluster), IsEmpty());
  for (MemberStatus& member : cluster.members) read_metrics({.text = "\nwitan_access_trial 1\n"}, member);
  EXPECT_THAT(warnings_of(cluster), ElementsAre(HasSubstr("witan auth trial report")));
  EXPECT_THAT(json_of(cluster), HasSubstr(R"("access_trial":true)"));
  EXPECT_EQ(verdict_of(cluster), Verdict::Healthy);
}

TEST(Verdict, PartialViewIsUnknown) {
  ClusterStatus cluster = with_clocks({0, 0, 0});
  cluster.members[1].metrics_error = "no answer within 2 s";
  EXPECT_EQ(verdict_of(cluster), Verdict::Unknown);
  EXPECT_THAT(obstacle_to_stop(cluster, cluster.members[0], 0), HasSubstr("not working: n2"));
  cluster.members = {{.id = MemberId(4),
                      .learner = true,
                      .leader = MemberId(1),
                      .refusal = "etcdserver: rpc not supported for learner",
                      .listed = false}};
  EXPECT_THAT(json_of(cluster), HasSubstr(R"("verdict":"unknown")"));
  cluster.members.clear();
  EXPECT_EQ(verdict_of(cluster), Verdict::Unknown);
}

TEST(Verdict, EachErrorOfAMemberIsAProblem) {
  ClusterStatus cluster = with_clocks({0, 0, 0});
  cluster.members[1].errors = {"a text of a later release"};
  EXPECT_EQ(verdict_of(cluster), Verdict::Degraded);
  cluster.members[1].errors = {"witan: writes are held after a restore for 9 s"};
  EXPECT_EQ(verdict_of(cluster), Verdict::NotServing);
  cluster.members[1].leader = kNoMember;
  cluster.members[1].errors.emplace_back("etcdserver: no leader");
  EXPECT_THAT(problems_of(cluster), ElementsAre("n2 has no leader", HasSubstr("held after a restore for 9 s")));
}

TEST(Verdict, MemberThatLagsReportsNoOutageOfThePast) {
  for (const std::string error : {"witan: writes are held after a restore", "memberID:1 alarm:NOSPACE"}) {
    ClusterStatus cluster = with_clocks({0, 0, 0});
    cluster.members[1].errors = {error};
    EXPECT_EQ(verdict_of(cluster), Verdict::NotServing);
    ++cluster.members[0].applied;
    EXPECT_EQ(verdict_of(cluster), Verdict::Healthy);
  }
}

TEST(Verdict, OnlyNewPingsProveALinkBeforeAStop) {
  const auto with_pongs = [](const std::string& count) {
    ClusterStatus cluster = with_clocks({0, 0, 0});
    read_metrics({.text = "\netcd_network_peer_round_trip_time_seconds_count{To=\"3\"} " + count}, cluster.members[1]);
    for (MemberStatus& member : cluster.members) member.feature_level = 10;
    return cluster;
  };
  EXPECT_EQ(verdict_of(with_pongs("5")), Verdict::Healthy);
  EXPECT_THAT(json_of(with_pongs("5")), HasSubstr(R"("links_unreported":["n1","n2","n3"])"));
  for (const std::string count : {"5", "6"}) {
    ClusterStatus later = with_pongs(count);
    require_new_pongs(with_pongs("5"), later);
    EXPECT_EQ(obstacle_to_stop(later, later.members[0], 0).empty(), count == "6");
  }
}

TEST(Verdict, LargestLinkedPartEqualsThatOfBruteForce) {
  Rng rng(1);
  for (int round = 0; round < 200; ++round) {
    ClusterStatus cluster = with_clocks({0, 0, 0, 0, 0, 0, 0});
    std::vector<unsigned> broken;  // the bits of both ends
    for (uint64_t count = rng.below(15); count > 0; --count) {
      const uint64_t from = rng.below(7);
      const uint64_t to = (from + 1 + rng.below(6)) % 7;
      cluster.members[from].links[MemberId(to + 1)].works = false;
      broken.push_back(1U << from | 1U << to);
    }
    int largest = 0;
    for (unsigned part = 0; part < 128; ++part) {
      const bool is_linked = std::ranges::none_of(broken, [part](unsigned ends) { return (part & ends) == ends; });
      if (is_linked) largest = std::max(largest, std::popcount(part));
    }
    EXPECT_EQ(largest_linked_part(answering_members(cluster)), largest);
  }
}

TEST(Verdict, OneOfSeveralZonesWithAMajorityIsAWarningAlsoIfItsMemberIsDown) {
  const auto warnings_with = [](const std::string& second, const std::string& third) {
    ClusterStatus cluster = with_clocks({0, 0, 0});
    cluster.members[0].zones = {{MemberId(1), "a"}, {MemberId(2), second}, {MemberId(3), third}};
    cluster.members[2].error = "refused";
    return warnings_of(cluster);
  };
  EXPECT_THAT(warnings_with("b", "b"), ElementsAre(HasSubstr("the zone b holds 2 of 3 voters")));
  EXPECT_THAT(warnings_with("b", "c"), IsEmpty());
  EXPECT_THAT(warnings_with("a", "a"), IsEmpty());
}

TEST(Verdict, FullPrefixIsNamedWithAllItsCharacters) {
  constexpr std::string_view kPage = R"(
witan_prefix_quota_used{prefix="/a\",resource=\"} 1/",resource="memory"} 950
witan_prefix_quota_used{prefix="/b/",resource="keys"} 2
witan_prefix_quota_used{prefix="/b/",resource="bytes"} 89
witan_prefix_quota_limit{prefix="/a\",resource=\"} 1/",resource="memory"} 1000
witan_prefix_quota_limit{prefix="/b/",resource="keys"} 2
witan_prefix_quota_limit{prefix="/b/",resource="bytes"} 100
)";
  ClusterStatus cluster = with_clocks({0});
  read_metrics({.text = kPage}, cluster.members[0]);
  EXPECT_THAT(warnings_of(cluster),
              ElementsAre(HasSubstr(R"(/a",resource="} 1/ is nearly full: it uses 950 of its quota --memory 1000)"),
                          HasSubstr("/b/ is full")));
  EXPECT_EQ(verdict_of(cluster), Verdict::Healthy);
}

}  // namespace
}  // namespace witan::health
