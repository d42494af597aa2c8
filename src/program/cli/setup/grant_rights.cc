#include "program/cli/setup/grant_rights.h"

#include <algorithm>
#include <string_view>
#include <utility>

#include <absl/strings/ascii.h>
#include <absl/strings/str_replace.h>
#include <fmt/format.h>

#include "client/connection/messages.h"
#include "core/auth/check_status.h"
#include "core/auth/tables.h"
#include "foundation/base/json.h"
#include "foundation/wire/granted_token.h"
#include "foundation/wire/report_keys.h"
#include "services/inventory/recipe_keys.h"
#include "services/registry/records.h"

namespace witan::cli {
namespace {

std::string rule_text(std::string_view resource, std::string_view name, std::string_view policy) {
  return fmt::format("{} {} {{ policy = \"{}\" }}\n", resource, json_string(name), policy);
}

// Each public function adds the rights of one flag.
class RightsBuilder {
 public:
  using enum KeyGrant::Kind;

  void read(const std::string& prefix) { add_subtree(Read, prefix); }
  void write(const std::string& prefix) { add_subtree(ReadWrite, prefix); }

  // A follower reports which version it accepts, but cannot push.
  void follow(const std::string& configuration) {
    const std::string name = configuration.substr(0, configuration.find_last_not_of('/') + 1);
    add_prefix(Read, name + '/');
    add_prefix(ReadWrite, name + "/state/reports/");
  }

  // These two recipes also have keys beside their names.
  void group(const std::string& name) {
    add_prefix(ReadWrite, name + '/');
    add_prefix(ReadWrite, name + std::string(inventory::messaging::kRoot));
  }
  void counter(const std::string& key) {
    rights.keys.push_back({ReadWrite, key, ""});
    add_prefix(ReadWrite, key + std::string(inventory::counter::kAdds));
  }

  // The keys cover only the service's private nodes.
  void register_service(const std::string& service) {
    const std::string name = registry::segment(service);
    for (const std::string& folder : {"services/" + name, std::string("checks"), std::string("writers")}) {
      add_prefix(ReadWrite, fmt::format("/witan/{}/{}@", folder, name));
    }
    add_service_rule(service, "write");
  }

  // Through their keys, only the checks on the service's private nodes can be told from those of other services.
  void discover(const std::string& service) {
    const bool is_all = service == "*";
    add_prefix(Read, is_all ? std::string(registry::kServices) : registry::service_prefix(service));
    add_prefix(Read, std::string(registry::kChecks) + (is_all ? "" : registry::segment(service) + '@'));
    if (!is_all) rights.keys.push_back({Read, std::string(auth::kCheckStatusRight), ""});
    for (const std::string_view prefix : {registry::kCheckers, registry::kNodes}) add_prefix(Read, std::string(prefix));
    rights.keys.push_back({Read, std::string(registry::kSettings), ""});
    is_all ? add_rule("service_prefix", "", "read") : add_service_rule(service, "read");
    add_rule("node_prefix", "", "read");
    add_agent_self();
  }

  // A sidecar gets the certificate of its service, registers itself, and looks up any upstream.
  void sidecar(const std::string& service) {
    add_service_rule(service, "write");
    add_service_rule(service + "-sidecar-proxy", "write");
    add_service_rule(service + "-proxy", "write");
    dns();
  }

  // The observers of an election look up the session of the leader.
  void sessions() {
    rights.has_own_sessions = true;
    add_rule("session_prefix", "", "read");
    add_agent_self();
  }

  void dns() {
    add_rule("node_prefix", "", "read");
    add_rule("service_prefix", "", "read");
  }

  void agent(const std::string& node) {
    add_rule("node", node, "write");
    dns();
  }

  // The rule makes the token an administrator, too.
  void admin() {
    rights.roles.emplace_back(auth::kRoot);
    rights.rules.emplace(kRuleOfAdmin);
  }

  void backup() {
    rights.roles.emplace_back(auth::kBackupRole);
    add_prefix(ReadWrite, std::string(wire::kArchiverFolders));
  }

  // The API servers of Kubernetes agree through this key on which of them compacts.
  void compact() {
    rights.roles.emplace_back(auth::kCompactRole);
    rights.keys.push_back({ReadWrite, "compact_rev_key", ""});
  }

  GrantedRights rights;

 private:
  void add_prefix(KeyGrant::Kind kind, const std::string& prefix) {
    rights.keys.push_back({kind, prefix, client::prefix_end(prefix)});
  }

  // Both "/shop" and "/shop/" give the key "/shop" and the keys below "/shop/", and neither gives "/shopping".
  // ZooKeeper's clients read the znode "/shop" before its children. A prefix such as "shop/" has no znode. Some
  // programs list a prefix without its slash, and need "/shop*".
  void add_subtree(KeyGrant::Kind kind, const std::string& path) {
    if (path.ends_with('*')) return add_prefix(kind, path.substr(0, path.size() - 1));
    const bool is_prefix = path.ends_with('/');
    add_prefix(kind, is_prefix ? path : path + '/');
    const bool has_own_key = !is_prefix || (path.size() > 1 && path.starts_with('/'));
    if (has_own_key) rights.keys.push_back({kind, is_prefix ? path.substr(0, path.size() - 1) : path, ""});
  }

  void add_rule(std::string_view resource, std::string_view name, std::string_view policy) {
    rights.rules.insert(rule_text(resource, name, policy));
  }

  // Rules tell capital letters apart, but the catalog and DNS do not.
  void add_service_rule(const std::string& service, std::string_view policy) {
    add_rule("service", service, policy);
    add_rule("service", absl::AsciiStrToLower(service), policy);
  }

  // Prometheus, `consul lock` and `consul watch` begin with a request for /v1/agent/self.
  void add_agent_self() { add_rule("agent_prefix", "", "read"); }
};

// Unlike the name of a user, that of a service may have dots, as those of Spring's applications often do.
Result<> check_service_of_grant(const std::string& service) {
  if (check_granted_name(absl::StrReplaceAll(service, {{".", "-"}}))) return {};
  return fail(Code::Invalid,
              fmt::format("'{}': expected at most 64 letters, digits, dots, dashes and underscores", service));
}

}  // namespace

std::string rule_of_own_sessions(const std::string& role) {
  return rule_text("session", std::string(wire::kSessionOwnerPrefix) + role, "write");
}

Result<> check_granted_name(const std::string& name) {
  const auto is_allowed = [](char c) { return absl::ascii_isalnum(c) || c == '-' || c == '_'; };
  if (!name.empty() && name.size() <= 64 && std::ranges::all_of(name, is_allowed)) return {};
  return fail(Code::Invalid, fmt::format("'{}': expected at most 64 letters, digits, dashes and underscores", name));
}

// The flags come in three groups, by the check of their values: prefixes, services, and switches.
Result<GrantedRights> rights_of_flags(const Arguments& arguments) {
  using Builder = RightsBuilder;
  Builder builder;
  for (const auto& [flag, add] : {std::pair("--read", &Builder::read),
                                  {"--write", &Builder::write},
                                  {"--follow", &Builder::follow},
                                  {"--group", &Builder::group},
                                  {"--counter", &Builder::counter}}) {
    const bool takes_star = add == &Builder::read || add == &Builder::write;
    for (const std::string& prefix : arguments.all(flag)) {
      const bool is_misplaced_star = prefix.ends_with('*') && (prefix.size() == 1 || !takes_star);
      if (prefix.empty() || is_misplaced_star)
        return fail(Code::Invalid, fmt::format("{} needs a prefix, such as /app/", flag));
      (builder.*add)(prefix);
    }
  }
  for (const auto& [flag, add] : {std::pair("--register", &Builder::register_service),
                                  {"--discover", &Builder::discover},
                                  {"--sidecar", &Builder::sidecar}}) {
    for (const std::string& service : arguments.all(flag)) {
      const bool discovers_all = add == &Builder::discover && service == "*";
      if (!discovers_all) TRY(check_service_of_grant(service));
      (builder.*add)(service);
    }
  }
  if (arguments.has("--sessions")) builder.sessions();
  if (arguments.has("--dns")) builder.dns();
  if (arguments.has("--agent")) builder.agent(arguments.text("--node", arguments.text("NAME")));
  if (arguments.has("--admin")) builder.admin();
  if (arguments.has("--backup")) builder.backup();
  if (arguments.has("--compact")) builder.compact();
  return std::move(builder.rights);
}

}  // namespace witan::cli
