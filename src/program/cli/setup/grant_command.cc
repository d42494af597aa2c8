// `witan grant`
#include <algorithm>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include <fmt/format.h>

#include "client/connection/error_kind.h"
#include "core/store/feature_level.h"
#include "foundation/os/machine.h"
#include "foundation/wire/json_object.h"
#include "program/cli/access/auth_calls.h"
#include "program/cli/setup/grant_consul.h"
#include "program/cli/setup/grant_files.h"
#include "program/cli/setup/grant_rights.h"
#include "program/cli/setup/setup_report.h"

namespace witan::cli {
namespace {

constexpr std::string_view kGrantHelp = R"(Examples:
  witan grant shop --write /shop/ --follow /config/shop --register shop --discover db
      writes shop.context, for `--context`, the library, and `witan context show --env`
  witan grant worker1 --agent --register shop
      writes worker1.context, for `witan agent --context` on the machine worker1
  witan grant kube --write /registry/ --compact --certificate cluster.secret
      also writes kube.pem, for a program that cannot send a password

The command adds a user with a random password, a role and a policy, all with this name, and a token of Consul.
For an existing user it adds the rights, and replaces the password only with --renew. It needs an administrator.
)";

// Every step can be repeated, so the same command completes a grant that was interrupted.
class Grant {
 public:
  // `connection` must have a context.
  Grant(const Client& client, const Connection& connection, const Arguments& arguments)
      : calls_(client), connection_(connection), arguments_(arguments) {}

  // All checks come before the first change.
  Result<SetupReport> run() {
    TRY(check_granted_name(name_));
    if (name_ == "root" || name_ == "anonymous")
      return fail(Code::Invalid, name_ + " has a meaning of its own: choose another name");
    const GrantedRights rights = TRY(rights_of_flags(arguments_));
    const AuthCalls::Names users = TRY(calls_.users());
    user_exists_ = std::ranges::count(users, name_) > 0;
    TRY(connect_to_consul());
    if (arguments_.has("--revoke")) return revoke(users);
    TRY(prepare_files());
    TRY(check_feature_level());
    TRY(warn_of_inherited_root());
    TRY(check_other_holders(rights, users));
    warn_of_missing_token(rights);
    TRY(add_rights(rights));
    IssuedUser user{.name = name_, .roles = rights.roles};
    user.roles.push_back(role_);
    return issue(std::move(user));
  }

 private:
  bool makes_context() const { return !user_exists_ || arguments_.has("--renew"); }

  SetupReport report(const std::string& result) const {
    return {fmt::format("{}: {}\n", name_, result),
            wire::JsonObject().field("user", name_).bytes("result", result).line()};
  }

  // Only Consul's API can make or end a token. These flags need a token, or must not leave an old one.
  Result<> connect_to_consul() {
    constexpr std::string_view kFlags[] = {"--agent", "--dns", "--sidecar", "--renew", "--revoke"};
    const bool is_needed = std::ranges::any_of(kFlags, [this](std::string_view flag) { return arguments_.has(flag); });
    if (!is_needed && connection_.context->text.get("consul").empty()) return {};
    const AuthCalls::Names roles = TRY(user_exists_ ? calls_.roles_of(name_) : AuthCalls::Names());
    consul_ = TRY(ConsulGrant::connect(connection_, name_, roles));
    role_ = consul_->role();
    for (const std::string& warning : consul_->warnings()) print_error("witan: warning: " + warning);
    return arguments_.has("--renew") || arguments_.has("--revoke") ? warn_of_remaining_tokens() : Result<>();
  }

  // Such a token may be a clone of the grant's token, but it may also belong to another application.
  Result<> warn_of_remaining_tokens() const {
    const std::vector<std::string> accessors = TRY(consul_->other_tokens_with_role());
    for (const std::string& accessor : accessors) {
      print_error(
          fmt::format("witan: warning: another token has the role {}, and stays valid: to end it, run "
                      "`witan consul acl token delete -id {}`",
                      role_, accessor));
    }
    return {};
  }

  // The deletion of a user leaves its role and its policy behind.
  Result<> warn_of_inherited_root() const {
    if (user_exists_ || !consul_ || arguments_.has("--admin")) return {};
    const bool inherits_root = TRY(consul_->has_rule_of_admin());
    if (inherits_root)
      print_error(
          fmt::format("witan: warning: the existing policy {} gives the new user all rights of root: unless you want "
                      "that, use --revoke, and grant again",
                      name_));
    return {};
  }

  Result<AuthCalls::Names> other_users_with_role(const AuthCalls::Names& users) const {
    AuthCalls::Names others;
    for (const std::string& user : users) {
      const Result<AuthCalls::Names> roles = calls_.roles_of(user);
      if (!roles && client::error_kind(roles.error()) != client::ErrorKind::UserNotFound) return roles.error();
      if (roles && user != name_ && std::ranges::count(*roles, role_) > 0) others.push_back(user);
    }
    return others;
  }

  // The rights go into the role and the policy of the grant's name, which others may hold, as after an import.
  // Operators also share a role on purpose, so only the rights of root are refused.
  Result<> check_other_holders(const GrantedRights& rights, const AuthCalls::Names& users) const {
    std::vector<std::string> holders;
    if (consul_ && !rights.rules.empty()) holders = TRY(consul_->other_holders_of_policy());
    if (!holders.empty() && arguments_.has("--admin")) {
      return fail(Code::Invalid, fmt::format("the policy {} would give root's rights to {} too: choose another name",
                                             name_, holders.front()));
    }
    const AuthCalls::Names roles = TRY(calls_.roles());
    if (!rights.keys.empty() && std::ranges::count(roles, role_) > 0) {
      const AuthCalls::Names others = TRY(other_users_with_role(users));
      for (const std::string& user : others) holders.push_back("the user " + user);
      const std::vector<std::string> tokens =
          TRY(consul_ ? consul_->other_tokens_with_role() : std::vector<std::string>());
      for (const std::string& accessor : tokens) holders.push_back(name_of_token(accessor));
    }
    for (const std::string& holder : holders) {
      print_error(
          fmt::format("witan: warning: {} has the role or the policy {}, and so gets these rights too", holder, name_));
    }
    return {};
  }

  // The policy reaches a user only through the token, which an imported user lacks.
  void warn_of_missing_token(const GrantedRights& rights) const {
    if (makes_context() || !consul_ || consul_->had_token() || rights.rules.empty()) return;
    print_error(fmt::format("witan: warning: {} has no token, so its rights in Consul's API need --renew", name_));
  }

  Result<> prepare_files() {
    if (!user_exists_ && arguments_.has("--renew")) return fail(Code::NotFound, "there is no user " + name_);
    // The caller would take the report for a context.
    if (!makes_context() && files_.prints_context())
      return fail(Code::Exists, name_ + " exists: add --renew for a new context, or leave out --file to add rights");
    if (makes_context()) TRY(files_.prepare_context());
    if (!makes_context() && arguments_.has("--file") && !arguments_.has("--certificate")) {
      print_error("witan: warning: --file has no effect for an existing user without --renew");
    }
    return arguments_.has("--certificate") ? files_.prepare_certificate(arguments_.text("--certificate")) : Result<>();
  }

  Result<> check_feature_level() {
    can_issue_ = TRY(calls_.can_issue());
    if (can_issue_) return {};
    const std::string need = fmt::format("needs feature level {}: upgrade all members", store::kFeatureOfGrants);
    for (const char* const flag : {"--certificate", "--backup", "--compact"}) {
      if (arguments_.has(flag)) return fail(Code::Refused, fmt::format("{} {}", flag, need));
    }
    if (makes_context()) print_error(fmt::format("witan: a login by SASL {}, and then use --renew", need));
    return {};
  }

  // A right replaces the role's right on the same range, so a new right to read must keep an earlier one to write.
  Result<> add_rights(const GrantedRights& rights) const {
    const AuthCalls::Names roles = TRY(calls_.roles());
    if (std::ranges::count(roles, role_) == 0) {
      TRY(calls_.add_role(role_));
    } else if (!user_exists_) {
      print_error(fmt::format("witan: warning: the role {} exists already, so the new user gets its rights", role_));
    }
    std::vector<KeyGrant> held = TRY(calls_.rights_of(role_));
    for (KeyGrant right : rights.keys) {
      const auto has_other_kind = [&](const KeyGrant& one) {
        return one.key == right.key && one.end == right.end && one.kind != right.kind;
      };
      if (std::ranges::any_of(held, has_other_kind)) right.kind = KeyGrant::Kind::ReadWrite;
      TRY(calls_.grant(role_, right));
      held.push_back(std::move(right));
    }
    return consul_ ? consul_->add_rules(rights.rules) : Result<>();
  }

  // The user is stored last, because a new password ends the login of an administrator who renews its own grant.
  Result<SetupReport> issue(IssuedUser user) const {
    GrantedToken token;
    if (makes_context()) {
      if (consul_) token = TRY(consul_->replace_token());
      if (consul_ && consul_->had_token() && !user_exists_)
        print_error(fmt::format("witan: warning: the earlier token of {} has ended: hand out the new context", name_));
      user.password = fmt::format("{:016x}{:016x}", os::random_seed(), os::random_seed());
      user.token = token.accessor;
    }
    const std::string credential_id = TRY(store_user(user));
    std::string context;
    if (makes_context()) context = TRY(files_.write_context({user.password, token.secret}));
    if (arguments_.has("--certificate")) TRY(files_.write_certificate(credential_id));
    if (!files_.prints_context()) return report(describe_result());
    return SetupReport{context, wire::JsonObject().field("user", name_).field("context", context).line()};
  }

  // Returns the credential id; empty if the cluster has only etcd's calls for users.
  Result<std::string> store_user(const IssuedUser& user) const {
    if (can_issue_) return calls_.issue(user);
    if (!user_exists_) TRY(calls_.add_user(name_, user.password));
    for (const std::string& role : user.roles) TRY(calls_.grant_role(name_, role));
    if (user_exists_ && !user.password.empty()) TRY(calls_.change_password(name_, user.password));
    return std::string();
  }

  std::string describe_result() const {
    const bool has_certificate = arguments_.has("--certificate");
    if (makes_context())
      return "wrote " + files_.context_path() + (has_certificate ? " and " + files_.certificate_path() : "");
    if (has_certificate) return "wrote " + files_.certificate_path() + "; the earlier credentials stay valid";
    return "added the rights to the existing user; --renew also writes a new context";
  }

  // The rights go, too, because a later grant to this name would inherit them. The user goes last, so that the command
  // can be repeated after a failure.
  Result<SetupReport> revoke(const AuthCalls::Names& users) const {
    if (arguments_.texts.size() > 2)
      return fail(Code::Invalid, "--revoke ends the whole grant, and takes no rights: see `witan auth role revoke`");
    TRY(consul_->delete_tokens());
    // A promoted datacenter has the tokens of the former primary's grants, but not their users.
    if (!user_exists_ && !consul_->had_token()) return revoke_rule_of_admin();
    const bool is_shared = !TRY(other_users_with_role(users)).empty();
    if (!is_shared) TRY(delete_rights());
    if (!user_exists_)
      return report(
          fmt::format("deleted the token{}; there was no user", is_shared ? "" : ", the role and the policy"));
    TRY(calls_.delete_user(name_));
    if (!consul_->heir().empty()) {
      return fail(
          Code::Invalid,
          fmt::format("the user is deleted, but its token is still valid: repeat the command in the datacenter {}",
                      consul_->heir()));
    }
    return report(
        is_shared ? "deleted the user and the token; the role and the policy stay, because another user has the role"
                  : "deleted the user, the token, the role and the policy");
  }

  // The deletion of an administrator's user leaves its policy, which a later grant of that name would inherit.
  Result<SetupReport> revoke_rule_of_admin() const {
    const bool is_of_admin = TRY(consul_->has_rule_of_admin());
    const bool is_held = !TRY(consul_->other_holders_of_policy()).empty();
    if (!is_of_admin || is_held) return fail(Code::NotFound, "there is no user " + name_);
    TRY(consul_->delete_rules());
    return report("deleted the policy; there was no user");
  }

  Result<> delete_rights() const {
    TRY(consul_->delete_rules());
    const AuthCalls::Names roles = TRY(calls_.roles());
    return std::ranges::count(roles, role_) > 0 ? calls_.delete_role(role_) : Result<>();
  }

  const AuthCalls calls_;
  const Connection& connection_;
  const Arguments& arguments_;
  const std::string name_ = arguments_.text("NAME");
  std::string role_ = name_;
  GrantFiles files_{*connection_.context, {name_, arguments_.text("--file", name_ + ".context")}};
  std::optional<ConsulGrant> consul_;  // none: the context has no address of Consul's API
  bool user_exists_ = false;
  bool can_issue_ = false;  // see AuthCalls::can_issue()
};

int run_grant(const Client& client, const ClientCommand& command, const Arguments& arguments) {
  if (!command.connection.context) {
    return fail_reading(command, "grant",
                        {Code::Invalid,
                         "the new context copies the addresses of yours: use --context in place of --endpoints, or see "
                         "`witan context add --help`"});
  }
  const Result<SetupReport> report = Grant(client, command.connection, arguments).run();
  if (!report) return fail_reading(command, arguments.has("--revoke") ? "revoke" : "grant", report.error());
  return print_setup_report(command, report);
}

}  // namespace

CommandFamily grant_command() {
  using Kind = Parameter::Kind;
  constexpr std::string_view kSummary = "Give an application or an agent its user, its rights and its context.";
  std::vector<Parameter> parameters = {
      {"NAME", Kind::Name, "the application or machine", {}, true},
      {"--write", Kind::Texts, "may read and write the keys with this prefix", "PREFIX"},
      {"--read", Kind::Texts, "may read the keys with this prefix", "PREFIX"},
      {"--follow", Kind::Texts, "may follow this configuration, and reject a push", "CONFIGURATION"},
      {"--register", Kind::Texts, "may register this service", "SERVICE"},
      {"--discover", Kind::Texts, "may find this service ('*': all), and read all nodes and checks", "SERVICE"},
      {"--sidecar", Kind::Texts, "may run the mesh's proxy for this service", "SERVICE"},
      {"--dns", Kind::Switch, "its token may read all services and nodes, as the --dns-token of a member"},
      {"--sessions", Kind::Switch, "may create and destroy all sessions of Consul, as its locks need"},
      {"--agent", Kind::Switch, "may register a node, and read all services for its DNS"},
      {"--node", Kind::Name, "with --agent: the name of the node (default: NAME)", "NAME"},
      {"--backup", Kind::Switch, "may take backups and run the archiver, and so read every secret"},
      {"--compact", Kind::Switch, "may compact the history of all keys, as Kubernetes does"},
      {"--admin", Kind::Switch, "has all rights, as a further administrator"},
      {"--certificate", Kind::Name, "also write NAME.pem, a client certificate from this cluster file", "CLUSTER_FILE"},
      {"--file", Kind::Name, "the new context; - prints it (default: NAME.context)", "FILE"},
      {"--renew", Kind::Switch, "replace the password and the token, which ends the old context and certificates"},
      {"--revoke", Kind::Switch, "delete the user, the token, the role and the policy"}};
  return {"grant",
          kSummary,
          {{.summary = kSummary, .help = kGrantHelp, .parameters = std::move(parameters), .run = run_grant}}};
}

}  // namespace witan::cli
