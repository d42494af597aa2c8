#include "program/cli/setup/grant_consul.h"

#include <algorithm>
#include <functional>
#include <utility>

#include <fmt/format.h>

#include "core/auth/tables.h"
#include "foundation/http/consul_error.h"
#include "foundation/wire/granted_token.h"
#include "foundation/wire/json_object.h"
#include "program/cli/setup/grant_rights.h"

namespace witan::cli {
namespace {

// Returns an empty object of JSON if there is no such policy. The server also finds a name with other capitals, but
// that policy belongs to another grant.
Result<std::string> policy_named(const ConsulClient& consul, const std::string& name) {
  const Result<ConsulAnswer> found = consul.call("GET", ConsulUrl("acl/policy/name/" + name));
  if (found) return wire::JsonDocument(found->body).root()["Name"].text() == name ? found->body : "{}";
  if (found.error().code == Code::NotFound ||
      http::consul_error_kind(found.error()) == http::ConsulErrorKind::AclNotFound)
    return "{}";
  return found.error();
}

std::string description_of_token(const std::string& name) { return std::string(wire::kGrantDescription) + name; }

// Each rule ends with a newline. It must be a whole line of `text`, because an operator may have made it a comment.
std::string with_missing_rules(std::string text, const std::set<std::string>& rules) {
  if (!text.empty() && !text.ends_with('\n')) text += '\n';
  for (const std::string& rule : rules) text += text.starts_with(rule) || text.contains('\n' + rule) ? "" : rule;
  return text;
}

// Name is the only variable that a templated policy has in Consul's API, so it carries the rules.
std::string link_to_own_rules(const std::string& rules) {
  return wire::JsonObject()
      .field("TemplateName", wire::kOwnRulesTemplate)
      .raw("TemplateVariables", wire::JsonObject().field("Name", rules).text())
      .text();
}

std::string own_rules_of(const wire::Json& token) {
  std::string rules;
  for (const wire::Json link : token["TemplatedPolicies"].items()) {
    if (link["TemplateName"].text() == wire::kOwnRulesTemplate) rules += link["TemplateVariables"]["Name"].text();
  }
  return rules;
}

}  // namespace

std::string name_of_token(const std::string& accessor) {
  return accessor == auth::kAnonymousToken ? "every caller without credentials" : "the token " + accessor;
}

Result<ConsulGrant> ConsulGrant::connect(Connection connection, std::string name,
                                         const std::vector<std::string>& roles) {
  // The password is preferred. Its user must be an administrator anyway, while the context's token may be limited.
  if (!connection.options.user.empty()) connection.token.clear();
  ConsulClient consul = TRY(consul_client_of(connection));
  consul.timeout = connection.options.timeout;
  ConsulGrant grant(std::move(consul), std::move(name));
  TRY(grant.choose_scope(roles));
  return grant;
}

Result<> ConsulGrant::choose_scope(const std::vector<std::string>& roles) {
  const std::vector<StoredToken> tokens = TRY(tokens_of_name());
  const ConsulAnswer answer = TRY(consul_.call("GET", ConsulUrl("agent/self")));
  const wire::JsonDocument self(answer.body);
  const std::string datacenter = self.root()["Config"]["Datacenter"].text();
  const std::string primary = self.root()["Config"]["PrimaryDatacenter"].text(datacenter);
  // Tokens link roles by name, so the global token of a namesake would get the permissions of a role `name_` here.
  const std::string local_role = fmt::format("{}@{}", name_, datacenter);
  const bool has_local_token = std::ranges::any_of(tokens, &StoredToken::is_local);
  // A grant stays local after its datacenter has become the primary one.
  is_local_ = primary != datacenter || has_local_token || std::ranges::count(roles, local_role) > 0;
  had_token_ = std::ranges::count(tokens, is_local_, &StoredToken::is_local) > 0;
  if (!is_local_) return {};
  const bool has_global_token = !std::ranges::all_of(tokens, &StoredToken::is_local);
  const bool was_global = std::ranges::count(roles, name_) > 0 && std::ranges::count(roles, local_role) == 0;
  if (was_global && has_global_token) {
    heir_ = primary;
    warnings_.push_back(
        fmt::format("{} was granted before {} became a secondary datacenter, and its global token stays valid and "
                    "unchanged, because {} manages that token; a new token from here lacks the rights on services",
                    name_, datacenter, primary));
    return {};
  }
  if (was_global) {
    warnings_.push_back(
        fmt::format("{} was granted before {} became a secondary datacenter, and replication has deleted its first "
                    "token and its policy: use --revoke, and then grant all rights again",
                    name_, datacenter));
  } else {
    role_ = local_role;
  }
  if (has_global_token) {
    warnings_.push_back(
        fmt::format("a global token of another grant {} is also valid here, and stays unchanged; the primary "
                    "datacenter {} manages that token",
                    name_, primary));
  }
  return {};
}

Result<bool> ConsulGrant::has_rule_of_admin() const {
  if (is_local_) return false;
  const wire::JsonDocument policy(TRY(policy_named(consul_, name_)));
  return ('\n' + policy.root()["Rules"].text()).contains('\n' + std::string(kRuleOfAdmin));
}

Result<> ConsulGrant::add_rules(const std::set<std::string>& rules) const {
  return is_local_ ? add_rules_to_tokens(rules) : add_rules_to_policy(rules);
}

Result<> ConsulGrant::add_rules_to_policy(const std::set<std::string>& rules) const {
  const wire::JsonDocument policy(TRY(policy_named(consul_, name_)));
  const std::string body = wire::JsonObject()
                               .field("Name", name_)
                               .field("Rules", with_missing_rules(policy.root()["Rules"].text(), rules))
                               .field("Description", policy.root()["Description"].text())
                               .field("Datacenters", policy.root()["Datacenters"].texts())
                               .text();
  TRY(consul_.call("PUT", ConsulUrl(policy.root()["ID"] ? "acl/policy/" + policy.root()["ID"].text() : "acl/policy"),
                   body));
  return {};
}

// A new grant gets its first token here, so that replace_token() finds the rules. An update replaces the whole token,
// so the request repeats the links that an operator has added.
Result<> ConsulGrant::add_rules_to_tokens(const std::set<std::string>& rules) const {
  const std::vector<StoredToken> tokens = TRY(own_tokens());
  if (tokens.empty()) TRY(create_token(with_missing_rules("", rules)));
  for (const StoredToken& token : tokens) {
    const wire::JsonDocument stored(token.json);
    wire::JsonObject body;
    for (const char* const field : {"Description", "Roles", "Policies", "ServiceIdentities", "NodeIdentities"}) {
      if (const wire::Json value = stored.root()[field]) body.raw(field, value.encoded());
    }
    wire::Texts templates = {link_to_own_rules(with_missing_rules(token.rules, rules))};
    for (const wire::Json link : stored.root()["TemplatedPolicies"].items()) {
      if (link["TemplateName"].text() != wire::kOwnRulesTemplate) templates.push_back(link.encoded());
    }
    body.list("TemplatedPolicies", templates, std::identity());
    TRY(consul_.call("PUT", ConsulUrl("acl/token/" + token.accessor), body.text()));
  }
  return {};
}

// The rules of a local grant end with its token.
Result<> ConsulGrant::delete_rules() const {
  if (is_local_) return {};
  const wire::JsonDocument policy(TRY(policy_named(consul_, name_)));
  if (const wire::Json id = policy.root()["ID"]) TRY(consul_.call("DELETE", ConsulUrl("acl/policy/" + id.text())));
  return {};
}

Result<std::vector<ConsulGrant::StoredToken>> ConsulGrant::tokens_of_name() const {
  const ConsulAnswer listed = TRY(consul_.call("GET", ConsulUrl("acl/tokens")));
  const wire::JsonDocument document(listed.body);
  std::vector<StoredToken> tokens;
  for (const wire::Json& token : document.root().items()) {
    if (wire::grant_of_token(token) != name_) continue;
    tokens.push_back({token["AccessorID"].text(), token["Local"].flag(), own_rules_of(token), token.encoded()});
  }
  TRY(document.check());
  return tokens;
}

Result<std::vector<ConsulGrant::StoredToken>> ConsulGrant::own_tokens() const {
  std::vector<StoredToken> tokens = TRY(tokens_of_name());
  std::erase_if(tokens, [this](const StoredToken& token) { return token.is_local != is_local_; });
  return tokens;
}

Result<std::vector<std::string>> ConsulGrant::other_tokens_with_role() const {
  const ConsulAnswer listed = TRY(consul_.call("GET", ConsulUrl("acl/tokens")));
  const wire::JsonDocument document(listed.body);
  std::vector<std::string> accessors;
  for (const wire::Json& token : document.root().items()) {
    if (wire::grant_of_token(token) == name_) continue;
    for (const wire::Json role : token["Roles"].items()) {
      if (role["Name"].text() == role_) accessors.push_back(token["AccessorID"].text());
    }
  }
  TRY(document.check());
  return accessors;
}

Result<std::vector<std::string>> ConsulGrant::other_holders_of_policy() const {
  std::vector<std::string> holders;
  if (is_local_) return holders;
  const std::string id = wire::JsonDocument(TRY(policy_named(consul_, name_))).root()["ID"].text();
  if (id.empty()) return holders;
  const wire::JsonDocument tokens(TRY(consul_.call("GET", ConsulUrl("acl/tokens").with("policy", id))).body);
  for (const wire::Json& token : tokens.root().items()) {
    if (wire::grant_of_token(token) != name_) holders.push_back(name_of_token(token["AccessorID"].text()));
  }
  const wire::JsonDocument roles(TRY(consul_.call("GET", ConsulUrl("acl/roles").with("policy", id))).body);
  for (const wire::Json& role : roles.root().items()) holders.push_back("the role " + role["Name"].text());
  return holders;
}

Result<GrantedToken> ConsulGrant::create_token(const std::string& local_rules) const {
  const auto link_by_name = [](const std::string& name) { return wire::JsonObject().field("Name", name).text(); };
  wire::JsonObject body;
  body.field("Description", description_of_token(name_)).list("Roles", wire::Texts{role_}, link_by_name);
  if (is_local_) {
    body.field("Local", true).list("TemplatedPolicies", wire::Texts{local_rules}, link_to_own_rules);
  } else {
    body.list("Policies", wire::Texts{name_}, link_by_name);
  }
  const Result<ConsulAnswer> created = consul_.call("PUT", ConsulUrl("acl/token"), body.text());
  if (!created && created.error().message.contains(wire::kOwnRulesTemplate))
    return fail(Code::Refused, "a grant in a secondary datacenter needs members newer than 0.4.0: upgrade the members");
  if (!created) return created.error();
  const wire::JsonDocument token(created->body);
  return GrantedToken{token.root()["AccessorID"].text(), token.root()["SecretID"].text()};
}

// The new token comes first, because the old token has the only copy of a local grant's rules.
Result<GrantedToken> ConsulGrant::replace_token() const {
  const std::vector<StoredToken> old = TRY(own_tokens());
  GrantedToken created = TRY(create_token(old.empty() ? "" : old.front().rules));
  for (const StoredToken& token : old) TRY(consul_.call("DELETE", ConsulUrl("acl/token/" + token.accessor)));
  return created;
}

Result<> ConsulGrant::delete_tokens() const {
  const std::vector<StoredToken> tokens = TRY(own_tokens());
  for (const StoredToken& token : tokens) TRY(consul_.call("DELETE", ConsulUrl("acl/token/" + token.accessor)));
  return {};
}

}  // namespace witan::cli
