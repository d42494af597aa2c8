// `witan grant`
#include <algorithm>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include <fmt/format.h>

#include "foundation/wire/json_object.h"
#include "program/cli/consul_flags.h"
#include "program/cli/setup/grant_files.h"
#include "program/cli/setup/grant_steps.h"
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
  witan grant shop --renew --keep-old
      writes a new shop.context; once every program has it, run `witan grant shop --revoke-old`

The command adds a user with a random password, a role and a policy, all with this name, and a token of Consul.
For an existing user it adds the rights, and replaces the password only with --renew. It needs an administrator.
)";

Result<GrantRequest> request_of(const Arguments& arguments) {
  using enum GrantRequest::Action;
  GrantRequest request{.name = arguments.text("NAME"),
                       .action = arguments.has("--renew") ? Renew : Add,
                       .wants_certificate = arguments.has("--certificate"),
                       .keeps_old = arguments.has("--keep-old"),
                       .file = arguments.text("--file")};
  TRY(check_granted_name(request.name));
  if (request.name == "root" || request.name == "anonymous") {
    return fail(Code::Invalid, request.name + " has a meaning of its own: choose another name");
  }
  request.rights = TRY(rights_of_flags(arguments));
  if (request.keeps_old && request.action != Renew) return fail(Code::Invalid, "--keep-old needs --renew");
  const bool revokes = arguments.has("--revoke");
  const bool revokes_old = arguments.has("--revoke-old");
  const bool asks_for_more =
      request.action == Renew || request.wants_certificate || !request.file.empty() || !request.rights.empty();
  if (revokes && (asks_for_more || revokes_old)) {
    return fail(Code::Invalid, "--revoke ends the whole grant, and takes no rights: see `witan auth role revoke`");
  }
  if (revokes_old && asks_for_more) return fail(Code::Invalid, "--revoke-old takes no other flag of a grant");
  if (revokes || revokes_old) request.action = revokes ? Revoke : RevokeOld;
  return request;
}

// Only Consul's API can make or end a token. These flags need a token, or must not leave an old one.
Result<std::optional<ConsulClient>> consul_for_grant(Connection connection, const Arguments& arguments) {
  constexpr std::string_view kFlags[] = {"--agent", "--dns",    "--sidecar",   "--sessions",
                                         "--renew", "--revoke", "--revoke-old"};
  const bool is_needed = std::ranges::any_of(kFlags, [&](std::string_view flag) { return arguments.has(flag); });
  if (!is_needed && connection.context->text.get("consul").empty()) return std::nullopt;
  // The password is preferred. Its user must be an administrator anyway, while the context's token may be limited.
  if (!connection.options.user.empty()) connection.token.clear();
  ConsulClient consul = TRY(consul_client_of(connection));
  consul.timeout = connection.options.timeout;
  return consul;
}

SetupReport report_of_grant(const std::string& name, const std::string& result) {
  return {fmt::format("{}: {}\n", name, result), wire::JsonObject().field("user", name).bytes("result", result).line()};
}

std::string describe_files(const GrantFiles& files, const GrantRequest& request, const GrantPlan& plan) {
  if (plan.makes_context) {
    return "wrote " + files.context_path() + (request.wants_certificate ? " and " + files.certificate_path() : "");
  }
  if (request.wants_certificate) return "wrote " + files.certificate_path() + "; the earlier credentials stay valid";
  return "added the rights to the existing user; --renew also writes a new context";
}

// Reads, plans, checks the files, and only then changes the cluster. `connection` must have a context.
Result<SetupReport> grant(const AuthCalls& calls, const Connection& connection, const Arguments& arguments) {
  const GrantRequest request = TRY(request_of(arguments));
  const std::string& name = request.name;
  const std::optional<ConsulClient> consul = TRY(consul_for_grant(connection, arguments));
  const GrantState state = TRY(read_grant_state(calls, consul ? &*consul : nullptr, name));
  const GrantPlan plan = TRY(plan_grant(state, request));
  GrantFiles files(*connection.context, {name, arguments.text("--file", name + ".context")});
  if (plan.makes_context) TRY(files.prepare_context());
  if (request.wants_certificate) TRY(files.prepare_certificate(arguments.text("--certificate")));

  for (const std::string& warning : plan.warnings) print_error("witan: warning: " + warning);
  const GrantedCredentials granted = TRY(apply_grant(calls, consul ? &*consul : nullptr, name, state, plan));
  if (request.action == GrantRequest::Action::Revoke || request.action == GrantRequest::Action::RevokeOld) {
    if (!plan.revocation) return plan.revocation.error();
    return report_of_grant(name, *plan.revocation);
  }
  std::string context;
  if (plan.makes_context) context = TRY(files.write_context({granted.password, granted.token}));
  if (request.wants_certificate) TRY(files.write_certificate(granted.credential_id));
  const std::string reminder =
      fmt::format("the old credentials stay valid until you run `witan grant {} --revoke-old`", name);
  if (!files.prints_context()) {
    return report_of_grant(name, describe_files(files, request, plan) + (plan.keeps_old ? "; " + reminder : ""));
  }
  if (plan.keeps_old) print_error("witan: " + reminder);
  return SetupReport{context, wire::JsonObject().field("user", name).field("context", context).line()};
}

int run_grant(const Client& client, const ClientCommand& command, const Arguments& arguments) {
  if (!command.connection.context) {
    return fail_reading(command, "grant",
                        {Code::Invalid,
                         "the new context copies the addresses of yours: use --context in place of --endpoints, or see "
                         "`witan context add --help`"});
  }
  const Result<SetupReport> report = grant(AuthCalls(client), command.connection, arguments);
  if (!report) return fail_reading(command, arguments.has("--revoke") ? "revoke" : "grant", report.error());
  return print_setup_report(command, report);
}

}  // namespace

CommandFamily grant_command() {
  using Kind = Parameter::Kind;
  constexpr std::string_view kSummary = "Give an application or an agent its user, its rights and its context.";
  std::vector<Parameter> parameters = {
      {"NAME", Kind::Name, "the application or machine", {}, true},
      {"--write", Kind::Texts, "may read and write this key and those below it ('/a*': any key that begins so)",
       "PREFIX"},
      {"--read", Kind::Texts, "may read this key and those below it ('/a*': any key that begins so)", "PREFIX"},
      {"--follow", Kind::Texts, "may follow this configuration, and reject a push", "CONFIGURATION"},
      {"--group", Kind::Texts, "may join this group, call its members and broadcast", "GROUP"},
      {"--counter", Kind::Texts, "may use this counter", "KEY"},
      {"--register", Kind::Texts, "may register this service", "SERVICE"},
      {"--discover", Kind::Texts, "may find this service ('*': all), and read all nodes", "SERVICE"},
      {"--sidecar", Kind::Texts, "may run the mesh's proxy for this service", "SERVICE"},
      {"--dns", Kind::Switch, "its token may read all services and nodes, as the --dns-token of a member"},
      {"--sessions", Kind::Switch, "may create, renew and destroy its own sessions of Consul, and list all"},
      {"--agent", Kind::Switch, "may register a node, and read all services for its DNS"},
      {"--node", Kind::Name, "with --agent: the name of the node (default: NAME)", "NAME"},
      {"--backup", Kind::Switch, "may take backups and run the archiver, and so read every secret"},
      {"--compact", Kind::Switch, "may compact the history of all keys, as Kubernetes does"},
      {"--admin", Kind::Switch, "has all rights, as a further administrator"},
      {"--certificate", Kind::Name, "also write NAME.pem, a client certificate from this cluster file", "CLUSTER_FILE"},
      {"--file", Kind::Name, "the new context; - prints it (default: NAME.context)", "FILE"},
      {"--renew", Kind::Switch, "replace the password and the token, which ends the old context and certificates"},
      {"--keep-old", Kind::Switch, "with --renew: the old credentials stay valid until --revoke-old"},
      {"--revoke-old", Kind::Switch, "end the credentials that --keep-old has kept"},
      {"--revoke", Kind::Switch, "delete the user, the token, the role and the policy"}};
  return {"grant",
          kSummary,
          {{.summary = kSummary,
            .help = kGrantHelp,
            .parameters = std::move(parameters),
            .run = run_grant,
            .rules = {{"--node", Subcommand::Rule::IdleWithout, "--agent"}}}}};
}

}  // namespace witan::cli
