#include "api/consul/acl/gate.h"

#include <set>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "api/consul/acl/guards.h"
#include "api/consul/router.h"
#include "api/consul/testing/test_member.h"
#include "core/store/acl.h"
#include "foundation/base/json.h"

namespace witan::api::consul {
namespace {

constexpr std::string_view kMasterSecret = "11111111-1111-1111-1111-111111111111";

struct ConsulAcls : ::testing::Test {
  explicit ConsulAcls(UserLimits::Limits limits = {})
      : member({}, {.limits = std::make_shared<UserLimits>(limits),
                    .audit = [this](const std::string& line) { audit += line + '\n'; }}) {
    member.client.change_access([](auth::Change& change) { change.put.settings = {.enabled = true, .secret = "s"}; });
    member.loop.run();
    EXPECT_EQ(as("", "PUT acl/bootstrap", fmt::format(R"({{"BootstrapSecret":"{}"}})", kMasterSecret)).status(), 200);
  }

  testing::Exchange as(std::string_view token, std::string_view request, std::string_view body = {}) {
    member.headers = fmt::format("X-Consul-Token: {}\r\n", token);
    testing::Exchange exchange = member.send(request, body);
    member.loop.run_for(milliseconds(1));
    return exchange;
  }
  testing::Exchange admin(std::string_view request, std::string_view body = {}) {
    testing::Exchange exchange = as(kMasterSecret, request, body);
    EXPECT_EQ(exchange.status(), 200) << request << ": " << exchange.body();
    return exchange;
  }
  static std::string field(const testing::Exchange& exchange, std::string_view name) {
    return wire::JsonDocument(exchange.body()).root()[name].text();
  }
  // Returns the secret of a new token with a new policy.
  std::string token(std::string_view rules, std::string_view fields = {}) {
    policy = field(admin("PUT acl/policy", fmt::format(R"({{"Name":"p{}","Rules":{}}})", ++count, json_string(rules))),
                   "ID");
    const auto made = admin("PUT acl/token", fmt::format(R"({{{}"Policies":[{{"ID":"{}"}}]}})", fields, policy));
    accessor = field(made, "AccessorID");
    return field(made, "SecretID");
  }

  std::string audit;
  testing::TestMember member;
  int count = 0;
  std::string policy;  // of the last token, like `accessor`
  std::string accessor;
};

TEST(ConsulGuards, RowsAndRoutesAreEqual) {
  std::multiset<std::pair<std::string_view, std::string_view>> routes, rows;
  for (const auto table : route_tables()) {
    for (const Route& route : table) routes.emplace(route.method, route.path);
  }
  for (const GuardRow& row : guard_rows()) rows.emplace(row.method, row.path);
  EXPECT_EQ(routes, rows);
}

TEST_F(ConsulAcls, SingleEntriesAreRefusedAndListsAreFiltered) {
  for (const std::string key : {"a/1", "a/hidden/1", "b/1"}) admin("PUT kv/" + key, "v");
  const std::string app = token(R"(key_prefix "a/" { policy = "write" } key_prefix "a/hidden" { policy = "deny" })");
  EXPECT_EQ(as(app, "PUT kv/a/2", "v").body(), "true");
  EXPECT_EQ(as(app, "GET kv/b/1").body(),
            "Permission denied: token with AccessorID '" + accessor + "' lacks permission 'key:read' on \"b/1\"");
  EXPECT_EQ(as(app, "GET kv/?keys").body(), R"(["a/1","a/2"])");
  EXPECT_EQ(as(app, "GET kv/?keys&separator=/").body(), R"(["a/"])");
  EXPECT_EQ(admin("GET kv/?keys&separator=/").body(), R"(["a/","b/"])");
  EXPECT_EQ(as(app, "GET kv/b?recurse").status(), 404);
  EXPECT_FALSE(as(app, "GET kv/?recurse").body().contains("hidden"));
  EXPECT_EQ(as(app, "DELETE kv/a/?recurse").status(), 403);
  EXPECT_EQ(as("", "PUT kv/a/1").status(), 403);
  EXPECT_EQ(as("wrong", "GET kv/a/1").body(), "ACL not found");
  EXPECT_THAT(audit, ::testing::HasSubstr(R"("target":"b/1","outcome":"denied")"));
  EXPECT_FALSE(audit.contains(app) || audit.contains(kMasterSecret));
}

TEST_F(ConsulAcls, TransactionIsJudgedByOperation) {
  admin("PUT kv/b", "v");
  const std::string app = token(R"(key "a" { policy = "write" })");
  const auto refused =
      as(app, "PUT txn", R"([{"KV":{"Verb":"set","Key":"a"}},{"KV":{"Verb":"check-index","Key":"b"}}])");
  EXPECT_EQ(refused.status(), 409);
  EXPECT_THAT(refused.body(), ::testing::HasSubstr(R"("Errors":[{"OpIndex":1,"What":"Permission denied)"));
  const auto done = as(app, "PUT txn", R"([{"KV":{"Verb":"set","Key":"a"}},{"KV":{"Verb":"get-tree","Key":""}}])");
  EXPECT_EQ(done.status(), 200);
  EXPECT_FALSE(done.body().contains(R"("Key":"b")"));
}

TEST_F(ConsulAcls, RegistrationCannotReplaceTheRecordsOfAnotherService) {
  admin("PUT agent/service/register", R"({"Name":"db","Check":{"TTL":"1h"}})");
  const std::string web = token(R"(service "web" { policy = "write" } node_prefix "" { policy = "read" })");
  EXPECT_EQ(as(web, "PUT agent/service/register", R"({"Name":"web","Check":{"TTL":"1h"}})").status(), 200);
  EXPECT_EQ(as(web, "PUT agent/check/pass/service:web").status(), 200);
  EXPECT_EQ(as(web, "PUT agent/check/pass/service:db").status(), 403);
  EXPECT_EQ(as(web, "PUT agent/service/register", R"({"Name":"web","ID":"db"})").status(), 403);
  EXPECT_EQ(
      as(web, "PUT agent/service/register", R"({"Name":"web","Check":{"CheckID":"service:db","TTL":"1h"}})").status(),
      403);
  EXPECT_EQ(
      as(web, "PUT catalog/register", R"({"Node":"x","Address":"10.0.0.1","Service":{"Service":"web"}})").status(),
      403);
  EXPECT_EQ(as(web, "GET catalog/services").body(), R"({"web":[]})");
  for (const std::string path : {"health/service/db", "health/checks/db", "health/state/any", "catalog/service/db",
                                 "agent/services", "agent/checks"}) {
    EXPECT_TRUE(admin("GET " + path).body().contains("\"db\"")) << path;
    EXPECT_FALSE(as(web, "GET " + path).body().contains("\"db\"")) << path;
  }
}

TEST_F(ConsulAcls, BlockedQueriesFollowRevocationAndExpiry) {
  admin("PUT kv/a", "v");
  admin("PUT kv/b", "v");
  const std::string brief = token(R"(key_prefix "" { policy = "read" })", R"("ExpirationTTL":"5s",)");
  const std::string app = token(R"(key_prefix "" { policy = "read" })");
  const std::string wait = fmt::format("index={}", admin("GET kv/?keys").index());
  const auto expiring = as(brief, "GET kv/?keys&" + wait);
  const auto list = as(app, "GET kv/?keys&" + wait);
  const auto denied = as(app, "GET kv/b?" + wait);
  const auto deleted = as(app, "GET kv/a?" + wait);
  EXPECT_EQ(list.status() + denied.status(), 0);
  const auto change = R"({"Name":"p2","Rules":"key \"a\" { policy = \"read\" }"})";
  admin("PUT acl/policy/" + policy, change);
  EXPECT_EQ(list.body(), R"(["a"])");
  EXPECT_EQ(denied.status(), 403);
  EXPECT_EQ(deleted.status(), 200);
  const auto again = as(app, "GET kv/a?" + wait);
  admin("DELETE acl/token/" + accessor);
  EXPECT_EQ(again.body(), "ACL not found");
  member.loop.run_for(seconds(6));
  EXPECT_EQ(expiring.status(), 0);
  admin("PUT kv/c", "v");
  EXPECT_EQ(expiring.status(), 403);
}

TEST_F(ConsulAcls, QueryOfAMemberThatCatchesUpIsJudgedByTheRightsAtTheEnd) {
  const auto allow_by_default = [this](bool allows) {
    member.client.change_access(
        [&](auth::Change& change) { change.put.settings = {.enabled = true, .default_allow = allows, .secret = "s"}; });
    member.loop.run_for(milliseconds(1));
  };
  admin("PUT kv/a", "v");
  const std::string wait = fmt::format("index={}", admin("GET kv/a").index());
  for (const bool right_returns : {true, false}) {
    allow_by_default(true);
    member.client.held = true;
    const auto query = as("", right_returns ? "GET kv/a?consistent" : "GET kv/a?" + wait);
    allow_by_default(false);
    if (right_returns) allow_by_default(true);
    member.client.release();
    member.loop.run_for(milliseconds(1));
    EXPECT_EQ(query.status(), right_returns ? 200 : 403);
  }
}

TEST_F(ConsulAcls, NewAclOfAZnodeSeparatesCallersWhoSharedAQuery) {
  admin("PUT kv/a", "v");
  admin("PUT kv/b", "v");
  const std::string app = token(R"(key_prefix "" { policy = "read" })");
  const std::string wait = fmt::format("&index={}", admin("GET kv/?keys").index());
  // Each of the two callers creates one of the two queries.
  const auto first_of_admin = as(kMasterSecret, "GET kv/?keys&first" + wait);
  const auto first_of_app = as(app, "GET kv/?keys&first" + wait);
  const auto second_of_app = as(app, "GET kv/?keys&second" + wait);
  const auto second_of_admin = as(kMasterSecret, "GET kv/?keys&second" + wait);
  const store::AclEntry entry{store::perm::kAll, "sasl", "alice"};
  const std::string acl = store::encode_acl({&entry, 1});
  ASSERT_FALSE(member.client.apply(store::ZnodeTxn{{{store::SetZnodeAcl{"/consul/a", acl}}}}).failure);
  member.loop.run_for(milliseconds(1));
  EXPECT_EQ(first_of_app.body() + second_of_app.body(), R"(["b"]["b"])");
  EXPECT_EQ(first_of_admin.body() + second_of_admin.body(), R"(["a","b"]["a","b"])");
}

TEST_F(ConsulAcls, RevocationRefusesAndAuditsOnlyOneOfTheCallersWhoShareAQuery) {
  admin("PUT kv/a", "1");
  const std::string writer = token(R"(key "a" { policy = "write" })");
  const std::string reader = token(R"(key "a" { policy = "read" })");
  const std::string query = fmt::format("GET kv/a?raw&index={}", as(reader, "GET kv/a?raw").index());
  const auto revoked = as(reader, query);
  const auto staying = as(writer, query);
  audit.clear();
  admin("DELETE acl/policy/" + policy);
  EXPECT_EQ(revoked.status(), 403);
  EXPECT_THAT(audit, ::testing::HasSubstr(accessor));
  EXPECT_EQ(staying.status(), 0);
  admin("PUT kv/a", "2");
  EXPECT_EQ(staying.body(), "2");
  EXPECT_EQ(as(reader, "GET kv/a?raw&stale").status(), 403);
}

TEST_F(ConsulAcls, AclOfAZnodeHidesItsEntry) {
  admin("PUT kv/a", "v");
  admin("PUT kv/b", "v");
  const std::string app = token(R"(key_prefix "" { policy = "write" })");
  EXPECT_EQ(as(app, "GET kv/?keys").body(), R"(["a","b"])");
  const store::AclEntry entry{store::perm::kAll, "sasl", "alice"};
  const std::string acl = store::encode_acl({&entry, 1});
  const std::string path = member.server.live_view().view().kv_root() + "a";
  ASSERT_FALSE(member.client.apply(store::ZnodeTxn{{{store::SetZnodeAcl{path, acl}}}}).failure);
  for (const bool rebuilt : {false, true}) {
    if (rebuilt) {
      member.client.begin_gap();
      member.client.apply(store::Put{.key = "other", .value = ""});
      member.client.end_gap();
    }
    EXPECT_EQ(as(app, "GET kv/?keys").body(), R"(["b"])");
    EXPECT_EQ(as(app, "GET kv/a").status(), 403);
    EXPECT_EQ(as(app, "PUT txn", R"([{"KV":{"Verb":"check-not-exists","Key":"a"}}])").body().contains("denied"), true);
    EXPECT_EQ(as(app, "DELETE kv/?recurse").status(), 403);  // at apply
  }
  EXPECT_EQ(admin("GET kv/a?raw").body(), "v");
}

TEST_F(ConsulAcls, SecretsAndBootstrapAreOnlyForAdministrators) {
  EXPECT_THAT(as("", "PUT acl/bootstrap").body(), ::testing::HasSubstr("no longer allowed (reset index: "));
  const std::string reader = token(R"(acl = "read")");
  const auto listed = as(reader, "GET acl/tokens");
  EXPECT_TRUE(listed.body().contains(accessor));
  EXPECT_FALSE(listed.body().contains(kMasterSecret));
  EXPECT_EQ(field(as(reader, "GET acl/token/self"), "SecretID"), reader);
  EXPECT_EQ(as(reader, "PUT acl/token/" + accessor + "/clone").status(), 403);
  EXPECT_EQ(as(reader, "GET snapshot").status(), 403);
  EXPECT_EQ(as(std::string(kMasterSecret) + "\r\nOrigin: http://page.test", "GET acl/tokens").status(), 403);
  EXPECT_EQ(as(std::string(kMasterSecret) + "\r\nHost: page.test:8500", "GET acl/tokens").status(), 403);
}

TEST_F(ConsulAcls, TokenFollowsTheRenameAndTheDeletionOfItsRole) {
  constexpr std::string_view kRole = R"({{"Name":"{}","ServiceIdentities":[{{"ServiceName":"web"}}]}})";
  const std::string role = field(admin("PUT acl/role", fmt::format(kRole, "old")), "ID");
  const std::string app = token("", R"("Roles":[{"Name":"old"}],)");
  admin("PUT acl/role/" + role, fmt::format(kRole, "new"));
  EXPECT_EQ(as(app, "PUT agent/service/register", R"({"Name":"web"})").status(), 200);
  admin("DELETE acl/role/" + role);
  admin("PUT acl/role", fmt::format(kRole, "new"));
  EXPECT_EQ(as(app, "PUT agent/service/deregister/web").status(), 403);
}

struct LimitedConsulAcls : ConsulAcls {
  LimitedConsulAcls() : ConsulAcls({.requests_per_second = 10, .watchers = 1, .leases = 1}) {}
};

TEST_F(LimitedConsulAcls, ExcessGetsStatus429) {
  const std::string app = token(R"(session_prefix "" { policy = "write" })");
  EXPECT_EQ(as(app, "PUT session/create", R"({"TTL":"60s"})").status(), 200);
  EXPECT_EQ(as(app, "PUT session/create", R"({"TTL":"60s"})").status(), 429);
  const std::string blocking = fmt::format("GET session/list?index={}", as(app, "GET session/list").index());
  EXPECT_EQ(as(app, blocking).status(), 0);
  EXPECT_EQ(as(app, blocking).status(), 429);
  for (int i = 0; i < 10; ++i) as(app, "GET session/list");
  EXPECT_EQ(as(app, "GET session/list").status(), 429);
}

TEST(ConsulGate, MemberWithTheSettingGrantsNothingBeforeAccessControlIsOn) {
  testing::TestMember member({.acl = {.enabled = true}});
  const testing::Exchange put = member.send("PUT kv/a");
  member.loop.run_for(seconds(8));
  EXPECT_EQ(put.status(), 500);
  EXPECT_EQ(member.call("GET status/leader").status(), 200);
}

TEST(ConsulGate, RequestThatArrivesBeforeTheSwitchIsJudgedAfterIt) {
  testing::TestMember member;
  member.loop.run();
  member.client.change_access([](auth::Change& change) { change.put.settings = {.enabled = true, .secret = "s"}; });
  const testing::Exchange exchanges[] = {member.send("GET snapshot"), member.send("GET kv/a"), member.send("PUT kv/a")};
  member.loop.run();
  for (const testing::Exchange& exchange : exchanges) EXPECT_EQ(exchange.status(), 403);
}

}  // namespace
}  // namespace witan::api::consul
