// The parts of the federation without I/O. tests/consul/test_datacenters.py has linked clusters.
#include <gtest/gtest.h>

#include "api/consul/federation/greeting.h"
#include "api/consul/federation/replica.h"

namespace witan::api::consul {
namespace {

TEST(Federation, GreetingNamesNoSocketOfThisMachine) {
  const Greeting sent{"dc2", "n1", "id", true, {{"::1", 8302}}};
  EXPECT_EQ(decode_greeting(encode(sent)).value().pool, sent.pool);
  EXPECT_FALSE(decode_greeting(R"({"datacenter":"dc2","pool":["unix:///run/socket"]})"));
  EXPECT_FALSE(decode_greeting(R"({"datacenter":"dc\"2"})"));
}

TEST(Federation, UsersGrantsSecretsAndLocalTokensAreNotShared) {
  auth::Tables tables;
  tables.settings = {.enabled = true, .secret = "s", .sealing_secret = "s"};
  tables.users = {{.name = "alice"}};
  tables.roles = {{.name = "etcd", .grants = {{}}}, {.name = "linked", .grants = {{}}}};
  tables.roles[1].links.policies = {"p"};
  tables.tokens = {{.accessor = "global"}, {.accessor = "local", .local = true}};
  const auth::Tables shared = shared_tables(tables);
  EXPECT_TRUE(shared.users.empty() && shared.settings.secret.empty() && shared.settings.sealing_secret.empty());
  ASSERT_EQ(std::pair(shared.roles.size(), shared.tokens.size()), std::pair(size_t{2}, size_t{1}));
  EXPECT_TRUE(shared.roles[0].grants.empty() && shared.roles[1].grants.empty());
  EXPECT_EQ(shared.tokens[0].accessor, "global");
  EXPECT_FALSE(is_shared_key("/witan/mesh/signer"));
}

TEST(Federation, DeletedTokenGoesBeforeAnyOtherChangeAndALocalOneStays) {
  auth::Tables own;
  own.tokens = {{.accessor = "deleted"}, {.accessor = "local", .local = true}};
  auth::Tables primary;
  primary.policies = {{.id = "p", .datacenters = {"dc1"}}};
  auth::Change first;
  ASSERT_TRUE(plan_table_step(own, primary, "dc2", first));
  EXPECT_EQ(first.removed_tokens, wire::Texts{"deleted"});
  EXPECT_TRUE(first.put.policies.empty());
  own.tokens.erase(own.tokens.begin());
  auth::Change second;
  ASSERT_TRUE(plan_table_step(own, primary, "dc2", second));
  EXPECT_TRUE(second.put.policies.at(0).elsewhere);
  own.policies = second.put.policies;
  auth::Change none;
  EXPECT_FALSE(plan_table_step(own, primary, "dc2", none));
}

}  // namespace
}  // namespace witan::api::consul
