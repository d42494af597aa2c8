#include "agent/access.h"

#include <gtest/gtest.h>

#include "agent/testing/test_agent.h"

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
