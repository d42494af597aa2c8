#include "program/cli/setup/grant_plan.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "core/auth/tables.h"
#include "core/store/feature_level.h"

namespace witan::cli::grant_plan_test {

using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;
using enum GrantRequest::Action;

constexpr const char* kRule = "service \"db\" { policy = \"read\" }\n";

class GrantPlanTest : public testing::Test {
 protected:
  // The state after a first grant in the primary datacenter.
  void add_global_grant() {
    state.users["shop"] = {"shop"};
    state.roles["shop"] = {{KeyGrant::Kind::ReadWrite, "/shop/", "/shop0"}};
    consul.policy = {.id = "p", .rules = kRule};
    consul.tokens.push_back(
        {.accessor = "global", .grant = "shop", .is_linked = true, .roles = {"shop"}, .has_policy = true});
  }
  Result<GrantPlan> plan(GrantRequest::Action action) {
    request.action = action;
    return plan_grant(state, request);
  }

  GrantState state{.issued = {.can_issue = true, .feature_level = store::kFeatureLevel},
                   .consul = ConsulState{.datacenter = "dc1", .primary = "dc1"}};
  ConsulState& consul = *state.consul;
  GrantRequest request{.name = "shop"};
};

TEST_F(GrantPlanTest, NewGrantGetsAllItsPartsWithoutAWarning) {
  request.rights.rules = {kRule};
  const GrantPlan made = plan(Add).value();
  EXPECT_TRUE(made.adds_role && made.makes_context && !made.new_token.value().is_local);
  EXPECT_EQ(made.stored_policy.value().rules, kRule);
  EXPECT_THAT(made.roles_of_user, ElementsAre("shop"));
  EXPECT_THAT(made.warnings, IsEmpty());
  EXPECT_EQ(plan(Renew).error().code, Code::NotFound);
  EXPECT_EQ(plan(Revoke).error().code, Code::NotFound);
}

TEST_F(GrantPlanTest, FurtherRightsKeepTheCredentialsAndTheEarlierRights) {
  add_global_grant();
  request.rights = {.keys = {{KeyGrant::Kind::Read, "/shop/", "/shop0"}}, .rules = {kRule}};
  const GrantPlan made = plan(Add).value();
  EXPECT_EQ(made.added_rights.at(0).kind, KeyGrant::Kind::ReadWrite);
  EXPECT_EQ(made.stored_policy.value().rules, kRule);
  EXPECT_FALSE(made.adds_role || made.makes_context || made.new_token);
  EXPECT_THAT(made.ended_tokens, IsEmpty());
}

TEST_F(GrantPlanTest, RefusesWhatALaterStepWouldRefuse) {
  consul.policy.id = auth::kManagementPolicy;
  EXPECT_THAT(plan(Add).error().message, HasSubstr("built-in"));
  consul.policy.id = "p";
  consul.roles_with_policy = {"team"};
  request.rights.roles = {std::string(auth::kRoot)};
  EXPECT_THAT(plan(Add).error().message, HasSubstr("the role team also has the policy shop"));
  state.issued.feature_level = 0;
  request.rights.has_own_sessions = true;
  EXPECT_THAT(plan(Add).error().message, HasSubstr("--sessions needs feature level 14"));
  state.issued.can_issue = false;
  request.wants_certificate = true;
  EXPECT_THAT(plan(Add).error().message, HasSubstr("etcd has no --certificate"));
}

TEST_F(GrantPlanTest, CompletesAnInterruptedGrantButAdoptsNoFurtherRight) {
  request.rights = {.keys = {{KeyGrant::Kind::Read, "/shop/", "/shop0"}}, .rules = {kRule}};
  state.roles["shop"] = request.rights.keys;
  consul.policy = {.id = "p", .rules = kRule};
  EXPECT_TRUE(plan(Add));
  consul.policy.rules += "operator = \"write\"\n";
  EXPECT_THAT(plan(Add).error().message, HasSubstr("the policy shop exists"));
  consul.roles_with_rules = {"shop"};
  EXPECT_THAT(plan(Add).error().message, HasSubstr("the role shop exists"));
  consul.roles_with_rules.clear();
  state.roles["shop"][0].kind = KeyGrant::Kind::ReadWrite;
  EXPECT_THAT(plan(Add).error().message, HasSubstr("the role shop exists"));

  state.users["shop"] = {"other"};  // a mere namesake
  EXPECT_FALSE(plan(Renew));
  EXPECT_FALSE(plan(Revoke)->deletes_role);
  EXPECT_EQ(plan(Revoke)->deleted_policy, "");
}

TEST_F(GrantPlanTest, StoredGrantKeepsSharedRecordsThroughARenewalButAddsNothingToThem) {
  add_global_grant();
  state.users["ann"] = {"shop"};
  consul.tokens = {{.accessor = "imported", .has_policy = true}};  // an operator has deleted the grant's token
  state.issued.has_token = true;
  request.rights = {.keys = state.roles["shop"], .rules = {kRule}};
  EXPECT_EQ(plan(Renew).value().stored_policy.value().rules, kRule);
  request.rights.has_own_sessions = true;
  EXPECT_THAT(plan(Renew).error().message, HasSubstr("the token imported also has the policy"));
  request.rights = {.keys = {{KeyGrant::Kind::Read, "/more", ""}}};
  EXPECT_THAT(plan(Renew).error().message, HasSubstr("the user ann also has the role"));
}

TEST_F(GrantPlanTest, RenewalKeepsOnlyTheTokenInUseAndOnlyOnce) {
  consul.tokens.push_back({.accessor = "interrupted", .grant = "shop"});
  add_global_grant();
  request.keeps_old = true;
  EXPECT_EQ(plan(Renew)->kept_token, "global");
  EXPECT_THAT(plan(Renew)->ended_tokens, ElementsAre("interrupted"));
  state.issued.has_previous = true;
  EXPECT_THAT(plan(Renew).error().message, HasSubstr("--revoke-old"));
  request.keeps_old = false;
  EXPECT_THAT(plan(Add)->warnings, ElementsAre(HasSubstr("still valid")));
  EXPECT_THAT(plan(Renew)->ended_tokens, ElementsAre("interrupted", "global"));
}

TEST_F(GrantPlanTest, CertificateOfAnUnlinkedTokenNeedsARenewal) {
  add_global_grant();
  request.wants_certificate = true;
  EXPECT_THAT(plan(Add)->warnings, IsEmpty());
  consul.tokens[0].is_linked = false;
  EXPECT_THAT(plan(Add)->warnings, ElementsAre(HasSubstr("--renew")));
}

TEST_F(GrantPlanTest, LocalGrantLeavesItsGlobalNamesakeAlone) {
  add_global_grant();
  state.users.clear();
  consul.primary = "dc2";
  request.rights.rules = {kRule};
  const GrantPlan made = plan(Add).value();
  EXPECT_EQ(made.role, "shop@dc1");
  EXPECT_EQ(made.new_token.value().own_rules, kRule);
  EXPECT_FALSE(made.stored_policy);
  EXPECT_THAT(made.ended_tokens, IsEmpty());

  state.users["shop"] = {"shop@dc1"};
  consul.tokens.push_back({.accessor = "local", .grant = "shop", .is_local = true});
  consul.primary = "dc1";
  EXPECT_THAT(plan(Revoke)->ended_tokens, ElementsAre("local"));
  EXPECT_EQ(plan(Revoke)->deleted_policy, "");
}

TEST_F(GrantPlanTest, RenewalAfterAFailbackEndsBothTokensAndKeepsAllRules) {
  add_global_grant();
  consul.tokens.push_back({.accessor = "local", .grant = "shop", .is_local = true, .own_rules = "later\n"});
  consul.primary = "dc2";
  EXPECT_THAT(plan(Revoke)->revocation.error().message, HasSubstr("in the datacenter dc2"));
  consul.primary = "dc1";
  const GrantPlan made = plan(Renew).value();
  EXPECT_THAT(made.ended_tokens, ElementsAre("global", "local"));
  EXPECT_EQ(made.stored_policy.value().rules, std::string(kRule) + "later\n");
  EXPECT_FALSE(made.new_token.value().is_local);
}

TEST_F(GrantPlanTest, RevocationKeepsOnlyWhatServesOthersThanAClone) {
  add_global_grant();
  consul.tokens.push_back({.accessor = "clone", .roles = {"shop"}, .has_policy = true});
  EXPECT_EQ(plan(Revoke)->deleted_policy, "p");
  EXPECT_THAT(plan(Revoke)->warnings, ElementsAre(HasSubstr("-id clone")));
  consul.tokens.push_back({.accessor = "imported", .has_policy = true});
  EXPECT_EQ(plan(Revoke)->deleted_policy, "");
  EXPECT_TRUE(plan(Revoke)->deletes_role);
  state.users["ann"] = {"shop"};
  EXPECT_TRUE(plan(Revoke)->deletes_user && !plan(Revoke)->deletes_role);
}

}  // namespace witan::cli::grant_plan_test
