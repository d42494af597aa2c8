#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "api/consul/testing/test_member.h"
#include "core/store/feature_level.h"

namespace witan::api::consul::testing {
namespace {

using ::testing::HasSubstr;

TEST(Commit, NewStoreStaysEmpty) {
  TestMember member;
  EXPECT_THAT(member.call("GET catalog/services").body(), HasSubstr("consul"));
  member.loop.run_for(seconds(60));
  EXPECT_EQ(member.client.proposals, 0u);
}

TEST(Commit, OnlyOneOfTwoRequestsOnTheSameViewWins) {
  TestMember member;
  const std::string one = member.session("{}");
  const std::string two = member.session("{}");
  const std::vector<Exchange> all = {member.send("PUT kv/a?cas=0", "1"), member.send("PUT kv/a?cas=0", "2"),
                                     member.send("PUT kv/l?acquire=" + one), member.send("PUT kv/l?acquire=" + two)};
  member.loop.run();
  EXPECT_EQ(all[0].body() + all[1].body() + all[2].body() + all[3].body(), "truefalsetruefalse");
}

TEST(Commit, PlainPutsDoNotConflictAndEqualValuesKeepTheIndex) {
  TestMember member;
  for (const auto* value : {"1", "2", "2", "2"}) member.send("PUT kv/a", value);
  member.loop.run();
  EXPECT_EQ(member.client.proposals, 4u);
  EXPECT_EQ(member.call("GET kv/a").index(), 3);
}

TEST(Commit, TreeOfATransactionContainsAConcurrentCreation) {
  TestMember member;
  member.send("PUT kv/t/new");
  const auto* ops = R"([{"KV": {"Verb": "get-tree", "Key": "t/"}}, {"KV": {"Verb": "delete-tree", "Key": "t/"}}])";
  EXPECT_THAT(member.call("PUT txn", ops).body(), HasSubstr("t/new"));
}

TEST(Commit, WriteWithAnUnknownOutcomeIsNotSentAgain) {
  TestMember member;
  member.client.next_outcome = node::Unknown{};
  EXPECT_EQ(member.call("PUT kv/a").status(), 500u);
  EXPECT_EQ(member.client.proposals, 1u);
}

TEST(Commit, LongNamesAndLongListsOfChecksAreRefused) {
  TestMember member;
  const std::string node = fmt::format(R"({{"Node": "{}", "Address": "h"}})", std::string(30'000, '!'));
  const auto checks = fmt::format(R"({{"NodeChecks": ["{}"]}})", fmt::join(wire::Texts(100, "serfHealth"), "\",\""));
  EXPECT_EQ(member.call("PUT catalog/register", node).status(), 413u);
  EXPECT_EQ(member.call("PUT session/create", checks).status(), 413u);
  member.put("/witan/sessions/a", node);
  member.put("/witan/sessions/b", checks);
  EXPECT_EQ(member.call("GET session/list").body(), "[]");
}

TEST(Commit, FailureOfTheLargestCheckIsNotLost) {
  TestMember member;
  const auto service = [](size_t notes) {
    return R"({"Name": "w", "Check": {"TTL": "1m", "Status": "passing", "Notes": ")" + std::string(notes, 'x') + "\"}}";
  };
  for (size_t notes = 65'400; member.call("PUT agent/service/register", service(notes)).status() == 413;) --notes;
  EXPECT_EQ(member.call("PUT agent/check/fail/service:w").status(), 200u);
  EXPECT_EQ(member.call("GET health/service/w?passing").body(), "[]");
}

TEST(Commit, FailureOfACheckEndsItsSessionsInTheSameTransaction) {
  TestMember member;
  member.client.set_view({.leader = MemberId(8)});  // so that the Reaper waits
  member.call("PUT agent/check/register", R"({"Name": "c", "TTL": "1m", "Status": "passing"})");
  for (int i = 0; i < 10; ++i) ASSERT_NE(member.session(R"({"Checks": ["c"]})"), "");
  member.call("PUT agent/check/fail/c");
  EXPECT_EQ(member.call("GET session/list").body(), "[]");
}

TEST(Commit, QuotaAdmitsReportsReleasesAndDeregistrationsButNothingBesideThem) {
  TestMember member;
  member.client.store().assume_first_level(store::kFeatureOfHealth);
  member.call("PUT agent/service/register", R"({"Name": "w", "Check": {"TTL": "1m"}})");
  const std::string id = member.session("{}");
  for (const char* key : {"a", "b"}) member.call(fmt::format("PUT kv/{}?acquire={}", key, id));
  member.client.apply(store::AlarmChange{.member = MemberId(7), .kind = store::AlarmKind::NoSpace, .active = true});
  const std::string txn = R"([{"KV": {"Verb": "unlock", "Key": "a", "Session": ")" + id +
                          R"("}}, {"KV": {"Verb": "set", "Key": "new", "Value": "eA=="}}])";
  EXPECT_THAT(member.call("PUT txn", txn).body(), HasSubstr("memory quota"));
  EXPECT_EQ(member.call("PUT kv/a?release=" + id).body(), "true");
  EXPECT_EQ(member.call("PUT session/destroy/" + id).body(), "true");
  EXPECT_EQ(member.call("PUT agent/check/pass/service:w").status(), 200u);
  EXPECT_EQ(member.call("PUT agent/service/deregister/w").status(), 200u);
}

TEST(Commit, OddTextLosesNoReport) {
  TestMember member;
  member.call("PUT agent/check/register", R"({"Name": "c", "TTL": "1m"})");
  member.call("PUT agent/check/warn/c?note=disk+97%");
  EXPECT_THAT(member.call("GET health/state/warning").body(), HasSubstr("disk 97%"));
  member.call("PUT agent/check/update/c", "{\"Status\": \"critical\", \"Output\": \"\xe4 \\ud83d\"}");
  EXPECT_THAT(member.call("GET health/state/critical").body(), HasSubstr("\xef\xbf\xbd \xef\xbf\xbd"));
}

TEST(Commit, RootOfTheEntriesIsReplicated) {
  TestMember member({.kv_root = "/a/"});
  member.put("/a/k", "in a");
  member.put("/b/k", "in b");
  EXPECT_EQ(member.call("GET kv/k?raw").body(), "in a");
  member.put("/witan/settings", R"({"kv_root": "/b/"})");
  EXPECT_EQ(member.call("GET kv/k?raw").body(), "in b");
  member.put("/witan/settings", R"({"kv_root": "/"})");
  EXPECT_EQ(member.call("GET kv/a/k").status(), 404u);
}

}  // namespace
}  // namespace witan::api::consul::testing
