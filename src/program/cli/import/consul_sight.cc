#include "program/cli/import/consul_sight.h"

#include <algorithm>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include <absl/strings/ascii.h>
#include <fmt/format.h>

#include "api/consul/acl/rules.h"
#include "core/auth/tables.h"
#include "foundation/http/consul_error.h"
#include "foundation/wire/json.h"

namespace witan::cli {
namespace {

Result<std::set<std::string>> policies_of_token(const ConsulClient& client, const wire::Json& token) {
  std::set<std::string> ids;
  for (const wire::Json policy : token["Policies"].items()) ids.insert(policy["ID"].text());
  for (const wire::Json link : token["Roles"].items()) {
    const wire::JsonDocument role(TRY(get_from(client, ConsulUrl("acl/role/" + link["ID"].text()))));
    for (const wire::Json policy : role.root()["Policies"].items()) ids.insert(policy["ID"].text());
  }
  return ids;
}

bool hides_records(const std::string& rules) {
  const Result<std::vector<auth::Rule>> parsed = api::consul::parse_rules(rules);
  if (!parsed) return absl::AsciiStrToLower(rules).contains("deny");
  constexpr auth::Resource kCarried[] = {auth::Resource::Entry, auth::Resource::Service, auth::Resource::Node,
                                         auth::Resource::Query, auth::Resource::Intention};
  return std::ranges::any_of(*parsed, [&](const auth::Rule& rule) {
    return rule.level == auth::Rule::Level::Deny && std::ranges::count(kCarried, rule.resource) > 0;
  });
}

// In Witan, this rule gives all rights that no other rule denies.
bool writes_acls(const std::string& rules) {
  return std::ranges::any_of(api::consul::parse_rules(rules).value_or(std::vector<auth::Rule>()),
                             [](const auth::Rule& rule) {
                               return rule.resource == auth::Resource::Acl && rule.level == auth::Rule::Level::Write;
                             });
}

// A client agent without the block `acl` claims that there are no ACLs, while its servers filter each answer.
Result<> check_servers_without_acls(const ConsulClient& client) {
  const wire::JsonDocument members(TRY(get_from(client, ConsulUrl("agent/members"))));
  for (const wire::Json member : members.root().items()) {
    if (member["Tags"]["role"].text() != "consul" || member["Tags"]["acls"].text("0") == "0") continue;
    return fail(Code::Refused,
                client.servers.front().text() + " is an agent without the ACLs of its servers: name a server");
  }
  return {};
}

}  // namespace

Result<bool> prove_full_sight(const ConsulClient& client, std::string_view flag) {
  const auto refuse = [&](const std::string& why) {
    return fail(Code::Refused, fmt::format("{} needs a token with the policy global-management in {}{}",
                                           client.servers.front().text(), flag, why));
  };
  const Result<std::string> own = get_from(client, ConsulUrl("acl/token/self"));
  if (!own && http::consul_error_kind(own.error()) == http::ConsulErrorKind::AclsDisabled) {
    TRY(check_servers_without_acls(client));
    return false;
  }
  const Result<std::set<std::string>> ids =
      own ? policies_of_token(client, wire::JsonDocument(*own).root()) : own.error();
  if (!ids && http::consul_status(ids.error()) != 403) return ids.error();
  if (!ids) return refuse(": " + ids.error().message);
  if (!ids->contains(std::string(auth::kManagementPolicy))) return refuse("");

  const std::string datacenter =
      wire::JsonDocument(TRY(get_from(client, ConsulUrl("agent/self")))).root()["Config"]["Datacenter"].text();
  for (const std::string& id : *ids) {
    const wire::JsonDocument policy(TRY(get_from(client, ConsulUrl("acl/policy/" + id))));
    const wire::Texts places = policy.root()["Datacenters"].texts();
    const bool applies = places.empty() || std::ranges::count(places, datacenter) > 0;
    if (applies && hides_records(policy.root()["Rules"].text())) {
      return refuse(
          fmt::format(", and without the policy {}, whose denials hide records", policy.root()["Name"].text()));
    }
  }
  return true;
}

Result<bool> prove_administrator(const ConsulClient& witan) {
  const std::string needed = "the import needs the context of an administrator: ";
  if (const Result<std::string> list = get_from(witan, ConsulUrl("acl/policies")); !list) {
    if (http::consul_error_kind(list.error()) == http::ConsulErrorKind::AclsDisabled) return false;
    if (http::consul_status(list.error()) != 403) return list.error();
    return fail(Code::Refused, needed + list.error().message);
  }
  const Result<std::string> own = get_from(witan, ConsulUrl("acl/token/self"));
  if (!own && own.error().code == Code::Unknown) return own.error();
  if (!own) return true;  // the caller is a user, and has no token to examine
  const std::set<std::string> ids = TRY(policies_of_token(witan, wire::JsonDocument(*own).root()));
  bool has_all_rights = ids.contains(std::string(auth::kManagementPolicy));
  for (const std::string& id : ids) {
    const wire::JsonDocument policy(TRY(get_from(witan, ConsulUrl("acl/policy/" + id))));
    const std::string rules = policy.root()["Rules"].text();
    if (hides_records(rules)) return fail(Code::Refused, needed + "its token has denials, which hide records");
    has_all_rights |= writes_acls(rules);
  }
  if (!has_all_rights) return fail(Code::Refused, needed + "its token may only read the ACLs");
  return true;
}

Result<bool> denies_by_default(const ConsulClient& client) {
  const ConsulAnswer self = TRY(send_to(client, "GET", ConsulUrl("agent/self"), ""));
  return wire::JsonDocument(self.body).root()["DebugConfig"]["ACLDefaultPolicy"].text(self.default_policy) == "deny";
}

}  // namespace witan::cli
