#include "api/consul/federation/replica.h"

#include <gtest/gtest.h>

#include "core/auth/judge.h"

namespace witan::api::consul {
namespace {

// The token "local" and the user have the role a, and the token "global" has the role b.
struct TableCopy : ::testing::Test {
  TableCopy() {
    own.settings.enabled = true;
    primary.roles = {role("a", "1"), role("b", "2")};
    primary.tokens = {{.accessor = "global", .secret = "secret", .roles = {"b"}}};
    copy();
    own.tokens.push_back({.accessor = "local", .secret = "own", .roles = {"a"}, .local = true});
    own.users = {{.name = "user", .roles = {"a"}}};
  }

  static auth::Role role(const std::string& name, const std::string& id) {
    return {.name = name, .id = id, .links = {.policies = {"policy " + id}}};
  }
  // Returns the number of steps.
  template <class Step>
  size_t run(Step step) {
    for (size_t steps = 0; steps < 1000; ++steps) {
      auth::Change change = auth::Change::of(own);
      if (!step(own, change)) return steps;
      EXPECT_LT(auth::encode(change).size(), 1200U << 10);
      own = auth::apply_change(own, change);
    }
    ADD_FAILURE() << "the steps do not end";
    return 0;
  }
  size_t copy() {
    const auth::Tables shared = shared_tables(primary);
    return run([&](const auth::Tables& tables, auth::Change& change) {
      return plan_table_step(tables, shared, "dc2", change);
    });
  }
  void expect_local_roles(const wire::Texts& names) const {
    EXPECT_EQ(own.token("local")->roles, names);
    EXPECT_EQ(own.user("user")->roles, names);
  }

  auth::Tables own;
  auth::Tables primary;
};

TEST_F(TableCopy, SwapOfNamesIsOneStepAndLosesNothing) {
  own.roles[0].grants = {{.begin = "k"}};
  primary.roles = {role("a", "2"), role("b", "1")};
  primary.tokens[0].roles = {"a"};
  primary.policies = {{.id = "policy 1"}};
  EXPECT_EQ(copy(), 1);
  expect_local_roles({"b"});
  EXPECT_EQ(own.token("global")->roles, wire::Texts{"a"});
  EXPECT_EQ(own.role("b")->grants.size(), 1);
  EXPECT_TRUE(own.role("a")->grants.empty());
}

TEST_F(TableCopy, RoleThatIsReplacedBetweenTwoRoundsInheritsNoHolder) {
  primary.roles[0] = role("a", "3");
  EXPECT_EQ(copy(), 1);
  expect_local_roles({});
  EXPECT_EQ(own.role("a")->id, "3");
}

TEST_F(TableCopy, LocalPermissionsOfADeletedRoleStayWithTheirHolders) {
  own.roles[0].grants = {{.begin = "k"}};
  primary.roles[0] = role("a", "3");
  copy();
  expect_local_roles({"a-local-1"});
  EXPECT_EQ(own.role("a-local-1")->grants.size(), 1);
  EXPECT_EQ(own.role("a-local-1")->links, auth::Links());
  EXPECT_TRUE(own.role("a")->grants.empty());
}

TEST_F(TableCopy, RenameDoesNotMergeWithALocalRole) {
  own.roles.push_back({.name = "c", .id = "9", .grants = {{.begin = "k"}}});
  own.users.push_back({.name = "very local", .roles = {"c"}});
  primary.roles = {role("b", "2"), role("c", "1")};
  copy();
  expect_local_roles({"c"});
  EXPECT_EQ(own.user("very local")->roles, wire::Texts{"c-local-1"});
  EXPECT_TRUE(own.role("c")->grants.empty());
}

TEST_F(TableCopy, RoleWithoutLinksKeepsItsHoldersUntilItIsDeleted) {
  primary.roles[0].links = {};
  primary.roles.push_back({.name = "of etcd", .id = "9"});
  copy();
  expect_local_roles({"a"});
  EXPECT_EQ(own.role("of etcd"), nullptr);
  primary.roles.erase(primary.roles.begin());
  copy();
  expect_local_roles({});
}

TEST_F(TableCopy, NameThatAnEarlierReleaseHasLeftGainsNothing) {
  own.roles.erase(own.roles.begin());
  primary.roles[0] = role("a", "3");
  copy();
  expect_local_roles({});
}

TEST_F(TableCopy, RenameOfARoleWithMoreTokensThanOneRequestTakesArrives) {
  for (int i = 10; i < 40; ++i) {
    primary.tokens.push_back(
        {.accessor = "h" + std::to_string(i), .description = std::string(60'000, 'x'), .roles = {"b"}});
  }
  copy();
  primary.roles[1].name = "c";
  for (auth::Token& token : primary.tokens) token.roles = {"c"};
  copy();
  EXPECT_EQ(std::ranges::count(own.tokens, wire::Texts{"c"}, &auth::Token::roles), 31);
}

TEST_F(TableCopy, WithoutAccessControlSecretsAreRecognizedButNotStored) {
  own.settings.enabled = false;
  EXPECT_EQ(run(plan_hashing_step), 1);
  EXPECT_EQ(copy(), 0);
  const auth::Judge judge(std::make_shared<const auth::Tables>(own));
  EXPECT_NE(judge.token_with_secret("secret"), nullptr);
  EXPECT_EQ(judge.token_with_secret(own.token("global")->secret), nullptr);
  EXPECT_EQ(own.token("local")->secret, "own");
  own.settings.enabled = true;
  copy();
  EXPECT_EQ(own.token("global")->secret, "secret");
}

}  // namespace
}  // namespace witan::api::consul
