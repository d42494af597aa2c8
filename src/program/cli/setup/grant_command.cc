// `witan grant`
#include <algorithm>
#include <filesystem>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include <absl/strings/ascii.h>
#include <fmt/format.h>

#include "client/connection/messages.h"
#include "foundation/base/json.h"
#include "foundation/http/consul_error.h"
#include "foundation/os/files/replace_file.h"
#include "foundation/os/machine.h"
#include "foundation/wire/json_object.h"
#include "program/cli/access/auth_calls.h"
#include "program/cli/consul_flags.h"
#include "program/cli/setup/setup_report.h"

namespace witan::cli {
namespace {

constexpr std::string_view kGrantHelp = R"(Examples:
  witan grant shop --write /shop/ --read /config/ --register shop --discover db
      writes shop.context, for `--context`, the library, and `witan context show --env`
  witan grant worker1 --agent --register shop
      writes worker1.context, for `witan agent --context` on the machine worker1

The command adds a user with a random password, a role and a policy, all with this name, and a token of Consul.
For an existing user it adds the rights, and replaces the password only with --renew. It needs a context of root.
)";

// The rights of one application: on keys for all APIs, and in Consul's language for its registry.
struct GrantedRights {
  void add_prefix(KeyGrant::Kind kind, const std::string& prefix) {
    keys.push_back({kind, prefix, client::prefix_end(prefix)});
  }
  void add_rule(std::string_view resource, std::string_view name, std::string_view policy) {
    rules.insert(fmt::format("{} {} {{ policy = \"{}\" }}\n", resource, json_string(name), policy));
  }

  std::vector<KeyGrant> keys;
  std::set<std::string> rules;
};

// Such a name is valid for a user, a role, a policy, a node and a file, and needs no escapes in the registry's keys.
Result<> check_granted_name(const std::string& name) {
  const auto is_allowed = [](char c) { return absl::ascii_isalnum(c) || c == '-' || c == '_'; };
  if (!name.empty() && name.size() <= 64 && std::ranges::all_of(name, is_allowed)) return {};
  return fail(Code::Invalid, fmt::format("'{}': expected at most 64 letters, digits, dashes and underscores", name));
}

// The rights are those of the table "Recipes" in docs/operate/security.md.
Result<GrantedRights> rights_of_flags(const Arguments& arguments) {
  using enum KeyGrant::Kind;
  GrantedRights rights;
  for (const auto& [flag, kind] : {std::pair("--read", Read), {"--write", ReadWrite}}) {
    for (const std::string& prefix : arguments.all(flag)) {
      if (prefix.empty() || prefix.ends_with('*'))
        return fail(Code::Invalid, fmt::format("{} needs a prefix, such as /app/", flag));
      rights.add_prefix(kind, prefix);
    }
  }
  for (const std::string& service : arguments.all("--register")) {
    TRY(check_granted_name(service));
    for (const std::string& folder : {"services/" + service, std::string("checks"), std::string("writers")}) {
      rights.add_prefix(ReadWrite, fmt::format("/witan/{}/{}@", folder, service));
    }
    rights.add_rule("service", service, "write");
  }
  for (const std::string& service : arguments.all("--discover")) {
    TRY(check_granted_name(service));
    rights.add_prefix(Read, fmt::format("/witan/services/{}/", service));
    for (const char* const prefix : {"/witan/checks/", "/witan/checkers/", "/witan/nodes/"})
      rights.add_prefix(Read, prefix);
    rights.keys.push_back({Read, "/witan/settings", ""});
    rights.add_rule("service", service, "read");
    rights.add_rule("node_prefix", "", "read");
  }
  if (arguments.has("--sessions")) rights.add_rule("session_prefix", "", "write");
  if (arguments.has("--agent")) {
    rights.add_rule("node", arguments.text("--node", arguments.text("NAME")), "write");
    rights.add_rule("node_prefix", "", "read");  // these two are for its DNS
    rights.add_rule("service_prefix", "", "read");
  }
  return rights;
}

// Returns an empty object of JSON if there is no such policy.
Result<std::string> policy_named(const ConsulClient& consul, const std::string& name) {
  const Result<ConsulAnswer> found = consul.call("GET", ConsulUrl("acl/policy/name/" + name));
  if (found) return found->body;
  if (found.error().code == Code::NotFound ||
      http::consul_error_kind(found.error()) == http::ConsulErrorKind::AclNotFound)
    return "{}";
  return found.error();
}

// Creates the policy `name`, or appends the rules that it lacks.
Result<> grant_consul_rules(const ConsulClient& consul, const std::string& name, const std::set<std::string>& rules) {
  const wire::JsonDocument policy(TRY(policy_named(consul, name)));
  std::string text = policy.root()["Rules"].text();
  if (!text.empty() && !text.ends_with('\n')) text += '\n';
  for (const std::string& rule : rules) text += text.contains(rule) ? "" : rule;
  const std::string body = wire::JsonObject()
                               .field("Name", name)
                               .field("Rules", text)
                               .field("Description", policy.root()["Description"].text())
                               .field("Datacenters", policy.root()["Datacenters"].texts())
                               .text();
  TRY(consul.call("PUT", ConsulUrl(policy.root()["ID"] ? "acl/policy/" + policy.root()["ID"].text() : "acl/policy"),
                  body));
  return {};
}

std::string description_of_token(const std::string& name) { return "witan grant " + name; }

Result<> delete_granted_tokens(const ConsulClient& consul, const std::string& name) {
  const ConsulAnswer listed = TRY(consul.call("GET", ConsulUrl("acl/tokens")));
  const wire::JsonDocument tokens(listed.body);
  for (const wire::Json& token : tokens.root().items()) {
    if (token["Description"].text() == description_of_token(name))
      TRY(consul.call("DELETE", ConsulUrl("acl/token/" + token["AccessorID"].text())));
  }
  return {};
}

Result<std::string> replace_granted_token(const ConsulClient& consul, const std::string& name) {
  TRY(delete_granted_tokens(consul, name));
  const std::string link = fmt::format("[{}]", wire::JsonObject().field("Name", name).text());
  const std::string body = wire::JsonObject()
                               .field("Description", description_of_token(name))
                               .raw("Roles", link)
                               .raw("Policies", link)
                               .text();
  const ConsulAnswer created = TRY(consul.call("PUT", ConsulUrl("acl/token"), body));
  return wire::JsonDocument(created.body).root()["SecretID"].text();
}

// Every step can be repeated, so the same command completes a grant that was interrupted.
class Grant {
 public:
  Grant(const Client& client, const Connection& connection, const Arguments& arguments)
      : calls_(client), connection_(connection), arguments_(arguments) {}

  Result<SetupReport> run() {
    TRY(check_granted_name(name_));
    if (name_ == "root" || name_ == "anonymous")
      return fail(Code::Invalid, name_ + " has a meaning of its own: choose another name");
    if (!connection_.context)
      return fail(Code::Invalid, "the new context copies the addresses of yours: see `witan context add --help`");
    const GrantedRights rights = TRY(rights_of_flags(arguments_));
    // Only Consul's API can end a token, and an old token must not outlive these commands.
    const bool needs_consul = arguments_.has("--agent") || arguments_.has("--renew") || arguments_.has("--revoke");
    if (needs_consul || !connection_.context->text.get("consul").empty()) consul_ = TRY(consul_client_of(connection_));
    if (consul_) consul_->timeout = connection_.options.timeout;
    const AuthCalls::Names users = TRY(calls_.users());
    const bool exists = std::ranges::count(users, name_) > 0;
    if (arguments_.has("--revoke")) return revoke(users);
    if (!exists && arguments_.has("--renew")) return fail(Code::NotFound, "there is no user " + name_);
    // The caller would take the report below for a context.
    if (exists && !arguments_.has("--renew") && prints_context())
      return fail(Code::Exists, name_ + " exists: add --renew for a new context, or leave out --file to add rights");
    if (exists && !arguments_.has("--renew")) {
      TRY(add_rights(rights));
      TRY(calls_.grant_role(name_, name_));
      return report("added the rights to the existing user; --renew also writes a new context");
    }
    if (!prints_context()) TRY(check_file());
    TRY(add_rights(rights));
    const std::string context = TRY(issue_credentials(exists));
    if (prints_context())
      return SetupReport{context, wire::JsonObject().field("user", name_).field("context", context).line()};
    TRY(os::replace_file(path_, context, 0600));
    return report("wrote " + path_);
  }

 private:
  bool prints_context() const { return path_ == "-"; }

  SetupReport report(const std::string& result) const {
    return {fmt::format("{}: {}\n", name_, result),
            wire::JsonObject().field("user", name_).bytes("result", result).line()};
  }

  // A wrong path must change nothing in the cluster. Only an older context of this user and cluster is replaced.
  Result<> check_file() const {
    TRY(os::ReplacedFile(path_, 0600).check());
    std::error_code ignored;
    if (!std::filesystem::exists(path_, ignored)) return {};
    const Result<os::Context> old = os::Contexts::of_process().read(os::absolute_path(path_));
    if (old && old->text.get("user") == name_ &&
        old->text.get("endpoints") == connection_.context->text.get("endpoints"))
      return {};
    return fail(Code::Exists, path_ + " exists, and is no context of this user: name another --file");
  }

  Result<> add_rights(const GrantedRights& rights) const {
    const AuthCalls::Names roles = TRY(calls_.roles());
    if (std::ranges::count(roles, name_) == 0) TRY(calls_.add_role(name_));
    for (const KeyGrant& right : rights.keys) TRY(calls_.grant(name_, right));
    return consul_ ? grant_consul_rules(*consul_, name_, rights.rules) : Result<>();
  }

  // Returns the text of the new context.
  Result<std::string> issue_credentials(bool user_exists) const {
    const os::Context& own = *connection_.context;
    const std::string password = fmt::format("{:016x}{:016x}", os::random_seed(), os::random_seed());
    os::CredentialText text{.fields = {{"user", name_}, {"password", password}},
                            .certificates = {own.authorities().begin(), own.authorities().end()}};
    for (const char* const field : {"endpoints", "zookeeper", "consul"}) text.fields[field] = own.text.get(field);
    if (!own.text.get("cacert").empty()) text.certificates = TRY(os::authorities_in_pem(own.files().authorities));
    if (consul_) text.fields["token"] = TRY(replace_granted_token(*consul_, name_));
    TRY(user_exists ? calls_.change_password(name_, password) : calls_.add_user(name_, password));
    TRY(calls_.grant_role(name_, name_));
    return os::format_context(text);
  }

  // The rights go, too, because a later grant to this name would inherit them. The user goes last, so that the command
  // can be repeated after a failure.
  Result<SetupReport> revoke(const AuthCalls::Names& users) const {
    if (arguments_.texts.size() > 2)
      return fail(Code::Invalid, "--revoke ends the whole grant, and takes no rights: see `witan auth role revoke`");
    TRY(delete_granted_tokens(*consul_, name_));
    if (std::ranges::count(users, name_) == 0) return fail(Code::NotFound, "there is no user " + name_);
    bool is_shared = false;
    for (const std::string& user : users) {
      const AuthCalls::Names roles = TRY(calls_.roles_of(user));
      is_shared |= user != name_ && std::ranges::count(roles, name_) > 0;
    }
    if (!is_shared) TRY(delete_rights());
    TRY(calls_.delete_user(name_));
    return report(
        is_shared ? "deleted the user and the token; the role and the policy stay, because another user has the role"
                  : "deleted the user, the token, the role and the policy");
  }

  Result<> delete_rights() const {
    const wire::JsonDocument policy(TRY(policy_named(*consul_, name_)));
    if (const wire::Json id = policy.root()["ID"]) TRY(consul_->call("DELETE", ConsulUrl("acl/policy/" + id.text())));
    const AuthCalls::Names roles = TRY(calls_.roles());
    return std::ranges::count(roles, name_) > 0 ? calls_.delete_role(name_) : Result<>();
  }

  const AuthCalls calls_;
  const Connection& connection_;
  const Arguments& arguments_;
  const std::string name_ = arguments_.text("NAME");
  const std::string path_ = arguments_.text("--file", name_ + ".context");
  std::optional<ConsulClient> consul_;  // none: the context has no address of Consul's API
};

int run_grant(const Client& client, const ClientCommand& command, const Arguments& arguments) {
  const Result<SetupReport> report = Grant(client, command.connection, arguments).run();
  return report ? print_setup_report(command, report) : fail_reading(command, "grant", report.error());
}

}  // namespace

CommandFamily grant_command() {
  using Kind = Parameter::Kind;
  constexpr std::string_view kSummary = "Give an application or an agent its user, its rights and its context.";
  std::vector<Parameter> parameters = {
      {"NAME", Kind::Name, "the application or machine", {}, true},
      {"--write", Kind::Texts, "may read and write the keys with this prefix", "PREFIX"},
      {"--read", Kind::Texts, "may read the keys with this prefix", "PREFIX"},
      {"--register", Kind::Texts, "may register this service", "SERVICE"},
      {"--discover", Kind::Texts, "may find this service", "SERVICE"},
      {"--sessions", Kind::Switch, "may create and destroy all sessions of Consul, as its locks need"},
      {"--agent", Kind::Switch, "may register a node, and read all services for its DNS"},
      {"--node", Kind::Name, "with --agent: the name of the node (default: NAME)", "NAME"},
      {"--file", Kind::Name, "the new context; - prints it (default: NAME.context)", "FILE"},
      {"--renew", Kind::Switch, "replace the password and the token, which ends the old context"},
      {"--revoke", Kind::Switch, "delete the user, the token, the role and the policy"}};
  return {"grant",
          kSummary,
          {{.summary = kSummary, .help = kGrantHelp, .parameters = std::move(parameters), .run = run_grant}}};
}

}  // namespace witan::cli
