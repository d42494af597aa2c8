#include "api/agent/access.h"

#include <gtest/gtest.h>

#include "api/agent/testing/test_agent.h"
#include "foundation/wire/consul_refusal.h"

namespace witan::agent {
namespace {

// The secret of each token is its name.
struct AgentAccess : ::testing::Test, testing::TestAgent {
  AgentAccess() {
    client.change_access([](auth::Change& change) {
      change.put.settings = {.enabled = true, .secret = "s"};
      change.put.tokens = {{.accessor = "1", .secret = "node", .links = {.nodes = {{"a1"}}}, .created = 2},
                           {.accessor = "2", .secret = "web", .links = {.services = {{"web"}}}, .created = 3}};
    });
    options.registry.acl.agent_token = "node";
    options.registry.acl.dns_token = "web";
    EXPECT_TRUE(start());
  }

  wire::Http1Answer as(std::string_view token, std::string_view request, std::string_view body = {}) {
    return call(request, body, fmt::format("X-Consul-Token: {}\r\n", token));
  }
  void put_web_token(const auth::Links& links, int64_t expires_at_ms = 0) {
    client.change_access([&](auth::Change& change) {
      change.put.tokens = {
          {.accessor = "2", .secret = "web", .links = links, .expires_at_ms = expires_at_ms, .created = 3}};
    });
    loop.run_for(seconds(3));
  }
  // The number of successes of one read over HTTP and one over DNS.
  size_t reads_of_web() {
    const bool has_node = as("web", "GET catalog/nodes?stale").body.contains("a1");
    return resolve("a1.node.consul").second + (has_node ? 1 : 0);
  }
  void expect_reads_in_outage(size_t count) {
    kill_members();
    EXPECT_EQ(reads_of_web(), count);
    ASSERT_TRUE(start());
    EXPECT_EQ(reads_of_web(), count);
  }
  void delete_web_token() {
    client.change_access([](auth::Change& change) { change.removed_tokens = {"2"}; });
  }
};

TEST_F(AgentAccess, LocalRoutesAreJudgedAlsoAfterARestartWithoutMembers) {
  EXPECT_EQ(as("", "PUT agent/service/register", R"({"Name":"web"})").status, 403);
  EXPECT_EQ(as("web", "PUT agent/service/register", R"({"Name":"db"})").status, 403);
  EXPECT_EQ(as("web", "PUT agent/service/register", R"({"Name":"web"})").status, 200);
  EXPECT_TRUE(catalog().service("a1", "web"));
  kill_members();
  EXPECT_EQ(as("web", "GET agent/service/web").status, 200);
  ASSERT_TRUE(start());
  EXPECT_EQ(as("", "PUT agent/service/deregister/web").status, 500);
}

TEST_F(AgentAccess, ServiceWithoutARightIsNotPublishedAndDelaysNoOther) {
  options.registry.definitions.services = {R"({"Name":"db"})", R"({"Name":"web","Token":"web"})"};
  ASSERT_TRUE(start());
  loop.run_for(seconds(10));
  EXPECT_TRUE(catalog().service("a1", "web"));
  EXPECT_FALSE(catalog().service("a1", "db"));
  EXPECT_EQ(status("serfHealth"), "passing");
}

TEST_F(AgentAccess, LastAnswerIsOnlyForItsTokenAndEndsWithARefusal) {
  EXPECT_TRUE(as("web", "GET catalog/nodes?stale").body.contains("a1"));
  EXPECT_TRUE(as("node", "GET catalog/nodes?stale").body.contains("a1"));
  EXPECT_EQ(resolve("a1.node.consul").second, 1);
  delete_web_token();
  EXPECT_EQ(as("web", "GET catalog/nodes?stale").status, 403);
  EXPECT_EQ(resolve("a1.node.consul").second, 0);
  kill_members();
  EXPECT_EQ(as("node", "GET catalog/nodes?stale").status, 200);
  EXPECT_EQ(as("web", "GET catalog/nodes?stale").status, 500);
  EXPECT_EQ(as("", "GET catalog/nodes?stale").status, 500);
}

TEST_F(AgentAccess, RefusalOfAnyRequestDropsAllAnswersOfTheToken) {
  ASSERT_EQ(reads_of_web(), 2);
  delete_web_token();
  EXPECT_EQ(as("web", "PUT kv/a").status, 403);
  expect_reads_in_outage(0);
}

TEST_F(AgentAccess, ReducedRightsDropFilteredAnswers) {
  ASSERT_EQ(reads_of_web(), 2);
  put_web_token({});
  EXPECT_EQ(as("web", "GET catalog/services").status, 200);
  expect_reads_in_outage(0);
}

TEST_F(AgentAccess, AnswersEndWithTheirTokenAlsoAfterARestart) {
  put_web_token({.services = {{"web"}}}, loop.wall().ms + 60'000);
  ASSERT_EQ(reads_of_web(), 2);
  expect_reads_in_outage(2);
  loop.run_for(seconds(60));
  EXPECT_EQ(reads_of_web(), 0);
}

TEST_F(AgentAccess, TokenThatReturnsGetsAnswersAgain) {
  delete_web_token();
  ASSERT_EQ(reads_of_web(), 0);
  put_web_token({.services = {{"web"}}});
  ASSERT_EQ(reads_of_web(), 2);
  expect_reads_in_outage(2);
}

TEST_F(AgentAccess, AnswersFromBeforeAccessControlAreNotGiven) {
  client.change_access([](auth::Change& change) { change.put.settings.enabled = false; });
  put_web_token({});
  ASSERT_EQ(reads_of_web(), 2);
  client.change_access([](auth::Change& change) { change.put.settings.enabled = true; });
  loop.run_for(seconds(3));
  expect_reads_in_outage(0);
}

TEST_F(AgentAccess, RefusalWithoutALeaderIsAnOutage) {
  ASSERT_EQ(reads_of_web(), 2);
  client.set_view({.term = 4, .number = 2});
  delete_web_token();
  loop.run_for(seconds(5));
  EXPECT_TRUE(wire::is_unconfirmed_refusal(as("web", "GET catalog/services?stale")));
  EXPECT_EQ(as("web", "GET agent/services").status, 200);
  EXPECT_EQ(reads_of_web(), 2);
}

TEST_F(AgentAccess, MemberWithoutALeaderBringsNoTokenBack) {
  delete_web_token();
  ASSERT_EQ(reads_of_web(), 0);
  client.set_view({.term = 4, .number = 2});
  loop.run_for(seconds(5));
  put_web_token({.services = {{"web"}}});
  EXPECT_TRUE(wire::is_final_refusal(as("web", "GET agent/services")));
}

TEST_F(AgentAccess, DownPolicyDenyEndsRightsAndAnswersAfterTheTokenTtl) {
  options.registry.acl.denies_when_down = true;
  ASSERT_TRUE(start());
  ASSERT_EQ(reads_of_web(), 2);
  kill_members();
  EXPECT_EQ(reads_of_web(), 2);
  loop.run_for(seconds(30));
  EXPECT_EQ(as("web", "GET agent/services").status, 403);
  expect_reads_in_outage(0);
}

TEST_F(AgentAccess, BlockedLocalQueryEndsAfterARevocation) {
  as("web", "PUT agent/service/register", R"({"Name":"web"})");
  const std::string hash(as("web", "GET agent/service/web").header("x-consul-contenthash"));
  const testing::Exchange blocked = send(*agent, "GET agent/service/web?token=web&hash=" + hash);
  loop.run_for(seconds(5));
  EXPECT_EQ(blocked.answer().status, 0);
  delete_web_token();
  loop.run_for(seconds(5));
  EXPECT_EQ(blocked.answer().status, 403);
}

TEST_F(AgentAccess, AgentWithoutARightOnItsNodeStillForwards) {
  options.registry.name = "a2";
  ASSERT_TRUE(start());
  EXPECT_FALSE(catalog().node("a2"));
  EXPECT_EQ(as("web", "GET catalog/nodes").status, 200);
  EXPECT_EQ(call("GET kv/a?token=x%0d%0ax-witan-subject:%20=member:").body, "ACL not found");
}

}  // namespace
}  // namespace witan::agent
