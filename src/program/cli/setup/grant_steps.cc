#include "program/cli/setup/grant_steps.h"

#include <functional>

#include <fmt/format.h>

#include "foundation/base/check.h"
#include "foundation/os/machine.h"
#include "foundation/wire/granted_token.h"
#include "foundation/wire/json_object.h"

namespace witan::cli {
namespace {

struct CreatedToken {
  std::string accessor;
  std::string secret;
};

// Name is the only variable that a templated policy has in Consul's API, so it carries the rules.
std::string link_to_own_rules(const std::string& rules) {
  return wire::JsonObject()
      .field("TemplateName", wire::kOwnRulesTemplate)
      .raw("TemplateVariables", wire::JsonObject().field("Name", rules).text())
      .text();
}

Result<> store_policy(const http::ConsulClient& consul, const std::string& name, const StoredPolicy& policy) {
  wire::JsonObject body;
  body.field("Name", name).field("Rules", policy.rules).field("Description", policy.description);
  body.field("Datacenters", policy.datacenters);
  TRY(consul.call("PUT", http::ConsulUrl(policy.id.empty() ? "acl/policy" : "acl/policy/" + policy.id), body.text()));
  return {};
}

// An update replaces the whole token, so the request repeats the links that an operator has added.
Result<> update_own_rules(const http::ConsulClient& consul, const StoredToken& token) {
  const wire::JsonDocument stored(token.json);
  wire::JsonObject body;
  for (const char* const field : {"Description", "Roles", "Policies", "ServiceIdentities", "NodeIdentities"}) {
    if (const wire::Json value = stored.root()[field]) body.raw(field, value.encoded());
  }
  wire::Texts templates = {link_to_own_rules(token.own_rules)};
  for (const wire::Json link : stored.root()["TemplatedPolicies"].items()) {
    if (link["TemplateName"].text() != wire::kOwnRulesTemplate) templates.push_back(link.encoded());
  }
  body.list("TemplatedPolicies", templates, std::identity());
  TRY(consul.call("PUT", http::ConsulUrl("acl/token/" + token.accessor), body.text()));
  return {};
}

Result<CreatedToken> create_token(const http::ConsulClient& consul, const std::string& name, const GrantPlan& plan) {
  const auto link_by_name = [](const std::string& linked) { return wire::JsonObject().field("Name", linked).text(); };
  wire::JsonObject body;
  body.field("Description", std::string(wire::kGrantDescription) + name);
  body.list("Roles", wire::Texts{plan.role}, link_by_name);
  if (plan.new_token->is_local) {
    body.field("Local", true).list("TemplatedPolicies", wire::Texts{plan.new_token->own_rules}, link_to_own_rules);
  } else {
    body.list("Policies", wire::Texts{name}, link_by_name);
  }
  const wire::JsonDocument token(TRY(consul.call("PUT", http::ConsulUrl("acl/token"), body.text())).body);
  return CreatedToken{token.root()["AccessorID"].text(), token.root()["SecretID"].text()};
}

// Returns the new token; empty if the plan has none.
Result<CreatedToken> change_tokens(const http::ConsulClient& consul, const std::string& name, const GrantPlan& plan) {
  for (const StoredToken& token : plan.updated_tokens) TRY(update_own_rules(consul, token));
  Result<CreatedToken> created = plan.new_token ? create_token(consul, name, plan) : CreatedToken();
  if (!created) return created;
  for (const std::string& accessor : plan.ended_tokens)
    TRY(consul.call("DELETE", http::ConsulUrl("acl/token/" + accessor)));
  return created;
}

// Returns the credential id.
Result<std::string> store_user(const AuthCalls& calls, const GrantState& state, const IssuedUser& user) {
  if (state.issued.can_issue) return calls.issue(user);
  if (user.only_new) TRY(calls.add_user(user.name, user.password));
  for (const std::string& role : user.roles) TRY(calls.grant_role(user.name, role));
  if (!user.only_new && !user.password.empty()) TRY(calls.change_password(user.name, user.password));
  return std::string();
}

}  // namespace

// A record is written before the records that refer to it: the policy and the role, then the token, and last the user,
// which names the token. Old tokens end before their policy and role are deleted.
Result<GrantedCredentials> apply_grant(const AuthCalls& calls, const http::ConsulClient* consul,
                                       const std::string& name, const GrantState& state, const GrantPlan& plan) {
  CHECK((consul != nullptr) == state.consul.has_value());
  CHECK(!plan.deletes_user || plan.roles_of_user.empty());
  if (plan.stored_policy) TRY(store_policy(*consul, name, *plan.stored_policy));
  if (plan.adds_role) TRY(calls.add_role(plan.role));
  for (const KeyGrant& right : plan.added_rights) TRY(calls.grant(plan.role, right));
  const CreatedToken token = TRY(consul != nullptr ? change_tokens(*consul, name, plan) : CreatedToken());
  if (!plan.deleted_policy.empty()) TRY(consul->call("DELETE", http::ConsulUrl("acl/policy/" + plan.deleted_policy)));
  if (plan.deletes_role) TRY(calls.delete_role(plan.role));
  if (plan.deletes_user) TRY(calls.delete_user(name));
  GrantedCredentials granted;
  if (plan.revokes_old) TRY(calls.issue({.name = name, .roles = {}, .revokes_previous = true}));
  if (plan.roles_of_user.empty()) return granted;
  // A simultaneous grant of the same new name must not have its password replaced.
  IssuedUser user{.name = name, .roles = plan.roles_of_user, .only_new = !state.users.contains(name)};
  if (plan.makes_context) {
    granted.password = user.password = fmt::format("{:016x}{:016x}", os::random_seed(), os::random_seed());
    granted.token = token.secret;
    user.token = token.accessor;
    user.keeps_previous = plan.keeps_old;
    user.previous_token = plan.kept_token;
  }
  granted.credential_id = TRY(store_user(calls, state, user));
  return granted;
}

}  // namespace witan::cli
