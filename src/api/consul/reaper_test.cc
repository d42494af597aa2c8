#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "api/consul/testing/test_member.h"

namespace witan::api::consul::testing {
namespace {

using ::testing::HasSubstr;

TEST(Reaping, ExpiredSessionReleasesItsLockAfterTheLockDelay) {
  TestMember member;
  member.call("PUT kv/l?acquire=" + member.session(R"({"TTL": "10s", "LockDelay": "3s"})"));
  const std::string acquire = "PUT kv/l?acquire=" + member.session("{}");
  member.expire_leases();
  EXPECT_FALSE(member.call("GET kv/l").body().contains("Session"));
  member.loop.run_for(milliseconds(2999));
  EXPECT_EQ(member.call(acquire).body(), "false");
  member.loop.run_for(milliseconds(2));
  EXPECT_EQ(member.call(acquire).body(), "true");
}

TEST(Reaping, EtcdPutKeepsALockAndEtcdDeleteDropsIt) {
  TestMember member;
  const std::string id = member.session("{}");
  member.call("PUT kv/l?flags=7&acquire=" + id);
  member.put("/consul/l", "other");
  EXPECT_THAT(member.call("GET kv/l").body(), HasSubstr(id));
  member.erase("/consul/l");
  member.put("/consul/l", "again");
  EXPECT_THAT(member.call("GET kv/l").body(), HasSubstr(R"("LockIndex":0,"Key":"l","Flags":0)"));
}

TEST(Reaping, SilentTtlCheckEndsItsSessionsAndThenItsInstance) {
  TestMember member;
  member.call("PUT agent/service/register",
              R"({"Name": "w", "Check": {"TTL": "5s", "Status": "passing", "DeregisterCriticalServiceAfter": "1m"}})");
  for (int i = 0; i < 10; ++i) ASSERT_NE(member.session(R"({"Checks": ["service:w"]})"), "");
  const size_t proposals = member.client.proposals;
  member.call("PUT agent/check/pass/service:w");
  EXPECT_EQ(member.client.proposals, proposals) << "a report is no write";
  member.expire_leases();
  EXPECT_EQ(member.call("GET session/list").body(), "[]");
  member.loop.run_for(seconds(50));
  member.call("PUT agent/check/pass/service:w");
  member.expire_leases();
  member.loop.run_for(seconds(59));
  EXPECT_THAT(member.call("GET health/service/w").body(), HasSubstr("TTL expired"));
  member.loop.run_for(seconds(2));
  EXPECT_EQ(member.call("GET health/service/w").body(), "[]");
}

TEST(Reaping, NonsenseInTheKeysOfMembersHidesNothingElse) {
  TestMember member;
  member.call("PUT kv/k", "v");
  const std::string id = member.session("{}");
  const auto state = [&] {
    return std::string(member.call("GET kv/k").body()).append(member.call("GET session/list").body());
  };
  const std::string before = state();
  for (const std::string& value : wire::Texts{"\xff", "{", "[1]", std::string(10'000, '['),
                                              std::string(70'000, ' ') + "{}", R"({"name":1,"flags":"x"})"}) {
    for (const char* key : {"sessions/x", "sessions/", "kv/consul/k", "kv/consul/none", "kv", "heartbeats/a/up",
                            "heartbeats/", "lock-delays/consul/k", "lock-delays", "checkers/x", "ca-root"}) {
      member.put(std::string("/witan/") + key, value);
    }
    EXPECT_EQ(state(), before);
    EXPECT_THAT(member.call("GET connect/ca/roots").body(), HasSubstr("/witan/ca-root has no certificate"));
  }
  EXPECT_EQ(member.call("PUT kv/k?acquire=" + id).body(), "true");
}

}  // namespace
}  // namespace witan::api::consul::testing
