#include <gtest/gtest.h>

#include "api/agent/testing/test_agent.h"

namespace witan::agent {
namespace {

using wire::DnsCode;
using wire::DnsType;

struct AgentDns : ::testing::Test, testing::TestAgent {
  void add(std::string_view service, std::string_view node, std::string_view address,
           std::string_view status = "passing") {
    const std::string body = fmt::format(R"({{"Node":"{}","Address":"{}","Service":{{"Service":"{}","Tags":["t"]}},)"
                                         R"("Check":{{"Name":"c","Status":"{}"}}}})",
                                         node, address, service, status);
    ASSERT_EQ(call_member("PUT catalog/register", body).status, 200);
  }
  static std::pair<DnsCode, size_t> found(size_t records) { return {DnsCode::NoError, records}; }
};

TEST_F(AgentDns, AnswersFollowTheCatalog) {
  EXPECT_EQ(resolve("web.service.consul").first, DnsCode::NxDomain);
  add("web", "x", "10.1.0.1");
  add("web", "y", "10.1.0.2", "warning");
  EXPECT_EQ(resolve("web.service.consul"), found(2));
  EXPECT_EQ(resolve("web.service.consul"), found(2));
  add("web", "x", "10.1.0.1", "critical");
  EXPECT_EQ(resolve("t.web.service.consul", DnsType::Srv), found(1));
  EXPECT_EQ(resolve("x.node.consul"), found(1));
  EXPECT_EQ(resolve("1.0.1.10.in-addr.arpa", DnsType::Ptr), found(1));
  EXPECT_EQ(resolve("2.0.1.10.in-addr.arpa", DnsType::Ptr), found(1));
  EXPECT_EQ(resolve("3.0.1.10.in-addr.arpa", DnsType::Ptr).first, DnsCode::NxDomain);
  EXPECT_EQ(resolve("consul", DnsType::Ns), found(1));
}

TEST_F(AgentDns, SettingsOfTheAgentApply) {
  add("web", "y", "10.1.0.2", "warning");
  options.registry.dns = {.domain = "local", .only_passing = true};
  ASSERT_TRUE(start());
  EXPECT_EQ(resolve("web.service.local").first, DnsCode::NxDomain);
  EXPECT_EQ(resolve("y.node.local"), found(1));
}

TEST_F(AgentDns, AliasIsFollowedThroughSeveralParts) {
  add("db", "x", "10.1.0.1");
  add("front", "y", "db.service.consul");
  EXPECT_EQ(resolve("front.service.consul"), found(2));
}

TEST_F(AgentDns, KnownServiceAnswersAllTypesWithoutMembersAlsoAfterARestart) {
  add("web", "x", "10.1.0.1");
  add("db", "x", "10.1.0.1");
  resolve("web.service.consul");
  kill_members();
  ASSERT_TRUE(start());
  EXPECT_EQ(resolve("web.service.consul"), found(1));
  EXPECT_EQ(resolve("_web._t.service.consul", DnsType::Srv), found(1));
  EXPECT_EQ(resolve("db.service.consul").first, DnsCode::ServFail);
}

TEST_F(AgentDns, SilentMemberDelaysOnlyTheFirstQuery) {
  add("web", "x", "10.1.0.1");
  resolve("web.service.consul");
  network.freeze(true);
  const Instant before = loop.now();
  for (int i = 0; i < 5; ++i) EXPECT_EQ(resolve("web.service.consul"), found(1));
  EXPECT_LT(loop.now() - before, milliseconds(500));
}

}  // namespace
}  // namespace witan::agent
