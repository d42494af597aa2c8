#include "program/cli/setup/grant_state.h"

#include <algorithm>

#include "client/connection/error_kind.h"
#include "foundation/http/consul_error.h"
#include "foundation/wire/granted_token.h"

namespace witan::cli {
namespace {

// The server also finds a name with other capitals, but that policy belongs to another grant.
Result<StoredPolicy> read_policy(const http::ConsulClient& consul, const std::string& name) {
  const Result<http::ConsulAnswer> found = consul.call("GET", http::ConsulUrl("acl/policy/name/" + name));
  if (!found) {
    const bool is_missing = found.error().code == Code::NotFound ||
                            http::consul_error_kind(found.error()) == http::ConsulErrorKind::AclNotFound;
    return is_missing ? Result<StoredPolicy>(StoredPolicy()) : found.error();
  }
  const wire::JsonDocument document(found->body);
  const wire::Json in = document.root();
  if (in["Name"].text() != name) return StoredPolicy();
  return StoredPolicy{in["ID"].text(), in["Rules"].text(), in["Description"].text(), in["Datacenters"].texts()};
}

StoredToken stored_token_of(const wire::Json& in, const StoredPolicy& policy) {
  StoredToken token{.accessor = in["AccessorID"].text(),
                    .grant = wire::grant_of_token(in),
                    .is_linked = !in["GrantedTo"].text().empty(),
                    .is_local = in["Local"].flag(),
                    .json = in.encoded()};
  for (const wire::Json link : in["Roles"].items()) token.roles.push_back(link["Name"].text());
  for (const wire::Json link : in["Policies"].items()) token.has_policy |= link["ID"].text() == policy.id;
  for (const wire::Json link : in["TemplatedPolicies"].items()) {
    const bool has_rules = link["TemplateName"].text() == wire::kOwnRulesTemplate;
    if (has_rules) token.own_rules += link["TemplateVariables"]["Name"].text();
  }
  return token;
}

Result<ConsulState> read_consul_state(const http::ConsulClient& consul, const std::string& name) {
  const wire::JsonDocument tokens(TRY(consul.call("GET", http::ConsulUrl("acl/tokens"))).body);
  const wire::JsonDocument self(TRY(consul.call("GET", http::ConsulUrl("agent/self"))).body);
  const std::string datacenter = self.root()["Config"]["Datacenter"].text();
  ConsulState state{.datacenter = datacenter, .primary = self.root()["Config"]["PrimaryDatacenter"].text(datacenter)};
  state.policy = TRY(read_policy(consul, name));
  for (const wire::Json& token : tokens.root().items()) state.tokens.push_back(stored_token_of(token, state.policy));
  TRY(tokens.check());
  if (state.policy.id.empty()) return state;
  const http::ConsulUrl with_policy = http::ConsulUrl("acl/roles").with("policy", state.policy.id);
  const wire::JsonDocument roles(TRY(consul.call("GET", with_policy)).body);
  for (const wire::Json& role : roles.root().items()) state.roles_with_policy.push_back(role["Name"].text());
  return state;
}

Result<bool> role_has_rules(const http::ConsulClient& consul, const std::string& role) {
  const wire::JsonDocument found(TRY(consul.call("GET", http::ConsulUrl("acl/role/name/" + role))).body);
  constexpr const char* kLinks[] = {"Policies", "ServiceIdentities", "NodeIdentities", "TemplatedPolicies"};
  return std::ranges::any_of(kLinks, [&](const char* field) { return !found.root()[field].items().empty(); });
}

}  // namespace

Result<GrantState> read_grant_state(const AuthCalls& calls, const http::ConsulClient* consul, const std::string& name) {
  const AuthCalls::Names users = TRY(calls.users());
  GrantState state;
  if (consul != nullptr) state.consul = TRY(read_consul_state(*consul, name));
  state.issued = TRY(calls.issue_state(name));
  const AuthCalls::Names roles = TRY(calls.roles());
  for (const std::string& role : roles) {
    const bool may_be_own = role == name || (state.consul && role == local_role_of(name, *state.consul));
    if (!may_be_own) continue;
    state.roles[role] = TRY(calls.rights_of(role));
    const bool has_rules = consul != nullptr && TRY(role_has_rules(*consul, role));
    if (has_rules) state.consul->roles_with_rules.push_back(role);
  }
  // Each user costs a call, and nobody can hold a role that does not exist.
  for (const std::string& user : users) {
    if (user != name && state.roles.empty()) continue;
    Result<AuthCalls::Names> held = calls.roles_of(user);
    if (!held && client::error_kind(held.error()) != client::ErrorKind::UserNotFound) return held.error();
    if (held) state.users[user] = *std::move(held);
  }
  return state;
}

}  // namespace witan::cli
