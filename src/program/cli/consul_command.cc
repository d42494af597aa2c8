#include "program/cli/consul_command.h"
#include "program/cli/remote_identity.h"

#include <unistd.h>

#include <algorithm>
#include <cstdio>

#include <absl/strings/str_join.h>
#include <fmt/format.h>

#include "foundation/os/input_file.h"
#include "foundation/wire/json.h"
#include "program/cli/access/acl_commands.h"
#include "program/cli/access/tls_commands.h"
#include "program/cli/connection_advice.h"
#include "program/cli/consul_actions.h"
#include "program/cli/consul_flags.h"
#include "program/cli/idle_flags.h"
#include "program/cli/mesh/actions.h"
#include "program/cli/operators/actions.h"
#include "program/cli/status.h"
#include "program/cli/terminal.h"
#include "program/settings/values.h"
#include "services/discovery/options.h"

namespace witan::cli {
namespace {

// The values are those of /v1/agent/self.
Result<int> consul_version(const ConsulClient&, const GoFlags& flags) {
  constexpr std::string_view kDate = "1970-01-01T00:00:01Z";
  const std::string format = flags.text("format", "pretty");
  if (format == "pretty") {
    return print_text(
        fmt::format("Consul v{}\nRevision witan\nBuild Date {}\nProtocol 2 spoken by default, understands 2 to 3",
                    discovery::kConsulVersion, kDate));
  }
  if (format != "json") return fail(Code::Invalid, "Unknown format: " + format);
  wire::JsonWriter out;
  out.open('{').field("Version", discovery::kConsulVersion).field("Revision", "witan").field("Prerelease", "");
  out.field("BuildDate", kDate).key("RPC").raw(R"({"Default":2,"Min":2,"Max":3})").close('}');
  size_t depth = 0;
  return print_text(wire::indent_json(out.take(), depth));
}

struct ConsulCommand {
  std::string_view name;
  std::string_view arguments;  // one word for each; "..." allows any number
  std::string_view help;
  std::string_view flags;
  ConsulAction* action;
  Result<int> (*with_files)(const ConsulClient&, const GoFlags&, HclReader) = nullptr;  // in place of `action`
};

constexpr std::string_view kMethodFlags =
    "name=NAME type=jwt display-name=TEXT description=TEXT max-token-ttl=DURATION token-locality=local|global "
    "config=JSON|@FILE|- no-merge meta format=pretty|json";
constexpr std::string_view kBindingFlags =
    "id=ID method=NAME description=TEXT selector=EXPRESSION bind-type=TYPE bind-name=NAME bind-vars=name=VALUE "
    "no-merge meta format=pretty|json";

constexpr ConsulCommand kConsulCommands[] = {
    {"acl auth-method create", "", "Create an auth method.", kMethodFlags, consul_acl<acl_create, AclKind::Method>},
    {"acl auth-method delete", "", "Delete an auth method with its rules and tokens.", "name=NAME",
     consul_acl<acl_delete, AclKind::Method>},
    {"acl auth-method list", "", "List the auth methods.", "meta format=pretty|json",
     consul_acl<acl_list, AclKind::Method>},
    {"acl auth-method read", "", "Print an auth method.", "name=NAME meta format=pretty|json",
     consul_acl<acl_read, AclKind::Method>},
    {"acl auth-method update", "", "Change an auth method.", kMethodFlags, consul_acl<acl_update, AclKind::Method>},
    {"acl binding-rule create", "", "Create a binding rule.", kBindingFlags, consul_acl<acl_create, AclKind::Binding>},
    {"acl binding-rule delete", "", "Delete a binding rule.", "id=ID", consul_acl<acl_delete, AclKind::Binding>},
    {"acl binding-rule list", "", "List the binding rules.", "method=NAME meta format=pretty|json",
     consul_acl<acl_list, AclKind::Binding>},
    {"acl binding-rule read", "", "Print a binding rule.", "id=ID meta format=pretty|json",
     consul_acl<acl_read, AclKind::Binding>},
    {"acl binding-rule update", "", "Change a binding rule.", kBindingFlags, consul_acl<acl_update, AclKind::Binding>},
    {"acl bootstrap", "[FILE|-]", "Create the first management token, with a random secret or that of FILE.",
     "format=pretty|json", consul_acl_bootstrap},
    {"acl policy create", "", "Create a policy.",
     "name=NAME description=TEXT rules=RULES|@FILE|- valid-datacenter=NAME meta format=pretty|json",
     consul_acl<acl_create, AclKind::Policy>},
    {"acl policy delete", "", "Delete a policy.", "id=ID name=NAME", consul_acl<acl_delete, AclKind::Policy>},
    {"acl policy list", "", "List the policies.", "meta format=pretty|json", consul_acl<acl_list, AclKind::Policy>},
    {"acl policy read", "", "Print a policy.", "id=ID name=NAME meta format=pretty|json",
     consul_acl<acl_read, AclKind::Policy>},
    {"acl policy update", "", "Change a policy.",
     "id=ID name=NAME description=TEXT rules=RULES|@FILE|- valid-datacenter=NAME no-merge meta format=pretty|json",
     consul_acl<acl_update, AclKind::Policy>},
    {"acl role create", "", "Create a role.",
     "name=NAME description=TEXT policy-id=ID policy-name=NAME service-identity=NAME[:DC] node-identity=NAME:DC meta "
     "format=pretty|json templated-policy=NAME var=name:VALUE",
     consul_acl<acl_create, AclKind::Role>},
    {"acl role delete", "", "Delete a role.", "id=ID name=NAME", consul_acl<acl_delete, AclKind::Role>},
    {"acl role list", "", "List the roles.", "meta format=pretty|json", consul_acl<acl_list, AclKind::Role>},
    {"acl role read", "", "Print a role.", "id=ID name=NAME meta format=pretty|json",
     consul_acl<acl_read, AclKind::Role>},
    {"acl role update", "", "Change a role.",
     "id=ID name=NAME description=TEXT no-merge policy-id=ID policy-name=NAME service-identity=NAME[:DC] "
     "node-identity=NAME:DC meta format=pretty|json templated-policy=NAME var=name:VALUE",
     consul_acl<acl_update, AclKind::Role>},
    {"acl set-agent-token", "TYPE TOKEN|@FILE|-", "Replace a token of the agent: default, agent, dns, replication.", "",
     consul_set_agent_token},
    {"acl templated-policy list", "", "List the templated policies.", "format=pretty|json", consul_list_templates},
    {"acl token clone", "", "Create a token with the rights of another token.",
     "id=ID accessor-id=ID description=TEXT format=pretty|json", consul_acl_clone},
    {"acl token create", "", "Create a token.",
     "accessor=ID secret=ID description=TEXT expires-ttl=DURATION local policy-id=ID policy-name=NAME "
     "service-identity=NAME[:DC] node-identity=NAME:DC role-id=ID role-name=NAME meta format=pretty|json "
     "templated-policy=NAME var=name:VALUE",
     consul_acl<acl_create, AclKind::Token>},
    {"acl token delete", "", "Delete a token.", "id=ID accessor-id=ID", consul_acl<acl_delete, AclKind::Token>},
    {"acl token list", "", "List the tokens.", "meta format=pretty|json", consul_acl<acl_list, AclKind::Token>},
    {"acl token read", "", "Print a token.", "id=ID accessor-id=ID self meta format=pretty|json",
     consul_acl<acl_read, AclKind::Token>},
    {"acl token update", "", "Change a token.",
     "id=ID accessor-id=ID description=TEXT policy-id=ID policy-name=NAME service-identity=NAME[:DC] "
     "node-identity=NAME:DC role-id=ID role-name=NAME merge-policies merge-roles merge-service-identities "
     "merge-node-identities no-merge meta format=pretty|json templated-policy=NAME var=name:VALUE",
     consul_acl<acl_update, AclKind::Token>},
    {"catalog datacenters", "", "List the datacenters, the nearest first.", "", consul_datacenters},
    {"catalog nodes", "", "List the nodes, or the nodes of one service.",
     "detailed service=NAME filter=EXPRESSION near=NODE node-meta=KEY=VALUE", consul_nodes},
    {"catalog services", "", "List the services, or the services of one node.", "tags node=NAME node-meta=KEY=VALUE",
     consul_services},
    {"config delete", "", "Delete a config entry.", "kind=KIND name=NAME cas modify-index=N", consul_config_delete},
    {"config list", "", "List the names of the config entries of a kind.", "kind=KIND filter=EXPRESSION",
     consul_config_list},
    {"config read", "", "Print a config entry as JSON.", "kind=KIND name=NAME", consul_config_read},
    {"config write", "FILE|-", "Write a config entry from HCL or JSON.", "cas modify-index=N", nullptr,
     consul_config_write},
    {"connect ca get-config", "", "Print the settings of the mesh's certificate authority.", "", consul_ca_get_config},
    {"connect ca rotate", "", "Replace the root of the mesh.", "force-without-cross-signing drop-old-roots",
     consul_ca_rotate},
    {"connect ca set-config", "", "Change the settings of the mesh's certificate authority.",
     "config-file=FILE force-without-cross-signing", consul_ca_set_config},
    {"connect proxy", "", kProxyHelp, kProxyFlags, consul_connect_proxy},
    {"event", "[PAYLOAD]", "Fire an event; the filters are regular expressions.",
     "name=NAME node=PATTERN service=PATTERN tag=PATTERN", consul_event},
    {"force-leave", "NODE", "Remove a failed node from the cluster.", "prune wan", consul_force_leave},
    {"info", "", "Print statistics of the agent.", "", consul_info},
    {"intention check", "SOURCE DESTINATION", "Tell whether a connection is allowed; the exit code is 1 if not.", "",
     consul_intention_check},
    {"intention create", "SOURCE DESTINATION | -file FILE...",
     "Allow or deny the connections of a service; * is any service.", "allow deny replace file meta=KEY=VALUE", nullptr,
     consul_intention_create},
    {"intention delete", "SOURCE|ID [DESTINATION]", "Delete an intention.", "", consul_intention_delete},
    {"intention get", "SOURCE|ID [DESTINATION]", "Print an intention.", "", consul_intention_get},
    {"intention list", "", "List the intentions.", "format=pretty|json", consul_intention_list},
    {"intention match", "NAME", "List the intentions of a destination or source, in the order of their precedence.",
     "destination source", consul_intention_match},
    {"join", "ADDRESS...", "Make a client agent use these servers.", "", consul_join},
    {"keygen", "", "Print a new key for the setting encrypt.", "", consul_keygen},
    {"kv delete", "KEY", "Delete an entry, or all entries with a prefix.", "recurse cas modify-index=N",
     consul_kv_delete},
    {"kv export", "[PREFIX]", "Print entries as JSON.", "", consul_kv_export},
    {"kv get", "KEY", "Print a value, or the entries or keys with a prefix.",
     "base64 detailed keys recurse separator=TEXT", consul_kv_get},
    {"kv import", "JSON|@FILE|-", "Write the entries that `kv export` printed.", "prefix=PREFIX", consul_kv_import},
    {"kv put", "KEY [VALUE|@FILE|-]", "Write an entry.", "base64 flags=N cas modify-index=N acquire release session=ID",
     consul_kv_put},
    {"leave", "", "Remove the agent from the cluster, and end it.", "", consul_leave},
    {"lock", "PREFIX PROGRAM...", "Run a program while a lock is held; -n allows several holders.",
     "n=N name=TEXT timeout=DURATION try=DURATION monitor-retry=N child-exit-code pass-stdin shell verbose keep-trying",
     consul_lock},
    {"login", "", "Exchange a JWT for a token, and write its secret to a file.",
     "method=NAME type=jwt bearer-token-file=FILE token-sink-file=FILE meta=KEY=VALUE", consul_login},
    {"logout", "", "Delete the token of a login.", "", consul_logout},
    {"maint", "", "Begin or end the maintenance of the node or of a service; without flags, show it.",
     "enable disable reason=TEXT service=ID", consul_maint},
    {"members", "", "List the servers and the client agents.", "detailed wan status=NAME|NAME filter=EXPRESSION",
     consul_members},
    {"operator autopilot get-config", "", "Print the rules for the replacement of servers.", "",
     consul_autopilot_config},
    {"operator raft list-peers", "", "List the servers with their roles.", "", consul_list_peers},
    {"operator raft remove-peer", "", "Remove a server from the cluster.", "address=HOST:PORT id=ID",
     consul_remove_peer},
    {"operator raft transfer-leader", "", "Make another server the leader.", "id=ID", consul_transfer_leader},
    {"reload", "", "Make the agent read its configuration files again.", "", consul_reload},
    {"services deregister", "[FILE...]", "Deregister services, by id or from HCL or JSON files.", "id=ID", nullptr,
     consul_deregister},
    {"services register", "[FILE...]", "Register services, from flags or from HCL or JSON files.",
     "name=NAME id=ID address=HOST port=N tag=TAG meta=KEY=VALUE kind=KIND", nullptr, consul_register},
    {"snapshot inspect", "FILE", "Verify a snapshot, and describe it.", "format=pretty|json", consul_snapshot_inspect},
    {"snapshot restore", "FILE", "Make the entries, the sessions and the catalog equal to a snapshot.", "",
     consul_snapshot_restore},
    {"snapshot save", "FILE", "Save the entries, the sessions and the catalog.", "", consul_snapshot_save},
    {"tls ca create", "", "Create a certificate authority for agents.",
     "days=N domain=NAME common-name=NAME name-constraint additional-name-constraint=DOMAIN", consul_create_authority},
    {"tls cert create", "", "Create the certificate of a server, a client agent or a command.",
     "server client cli ca=FILE key=FILE days=N dc=NAME domain=NAME node=NAME additional-dnsname=NAME "
     "additional-ipaddress=ADDRESS",
     consul_create_certificate},
    {"version", "", "Print the release of Consul that Witan follows.", "format=pretty|json", consul_version},
    {"watch", "[PROGRAM...]", "Run a program after each change of some data; without a program, print the data.",
     "type=key|keyprefix|services|nodes|service|checks|event key=KEY prefix=PREFIX service=NAME tag=TAG "
     "passingonly=true|false state=STATE name=EVENT filter=EXPRESSION shell keep-trying",
     consul_watch},
};

Result<int> run_consul_action(const ConsulCommand& command, std::span<const std::string> words, HclReader read) {
  const bool offline = command.action == consul_version || command.action == consul_snapshot_inspect ||
                       command.action == consul_keygen || command.name.starts_with("tls ");
  const std::string known = fmt::format("{} {}", command.flags, offline ? "" : kConsulClientFlags);
  const GoFlags flags = TRY(GoFlags::parse(words, known));
  if (flags.help) {
    return print_text(fmt::format("Usage: consul {} [flags] {}\n\n{}\n\n{}", command.name, command.arguments,
                                  command.help, GoFlags::describe(known)));
  }
  const size_t most = config::words_in(command.arguments).size();
  if (flags.arguments.size() > most && !command.arguments.contains("...")) {
    return fail(Code::Invalid, fmt::format("Too many arguments (expected {}, got {})", most, flags.arguments.size()));
  }
  const auto is_given = [&](std::string_view flag) {
    const std::string value = flags.text(flag.substr(1));
    return !value.empty() && value != "false";
  };
  const std::vector<std::string> warnings = TRY(check_idle_flags(fmt::format("consul {}", command.name), is_given));
  for (const std::string& line : warnings) print_error(line);
  if (offline) return command.action({}, flags);
  const ConsulClient client = TRY(in_context("Error connecting to Consul agent", read_consul_client(flags)));
  TRY(check_known_in_datacenter(client));
  Result<int> code =
      command.action != nullptr ? command.action(client, flags) : command.with_files(client, flags, read);
  if (code) return code;
  print_error(code.error().message);
  print_advice(advice_for_consul(flags, client, code.error()));
  return 1;
}

// Returns the command that the first words probably misspell, or an empty text.
std::string_view meant_consul_command(std::span<const std::string> words) {
  constexpr size_t kLongestName = 3;  // "acl token create"
  std::vector<std::string_view> names = consul_command_names();
  names.insert(names.end(), {"agent", "validate"});
  for (size_t count = std::min(words.size(), kLongestName); count > 0; --count) {
    const std::string_view near = config::nearest_name(absl::StrJoin(words.first(count), " "), names);
    if (config::words_in(near).size() == count) return near;
  }
  return {};
}

int print_consul_usage(std::span<const std::string> words) {
  if (words.size() >= 2 && words[0] == "connect" && words[1] == "envoy") {
    print_error("Witan has no xDS for Envoy. `consul connect proxy` carries TCP, and has the flag -sidecar-for, too.");
    return 1;
  }
  std::string text = "Usage: consul COMMAND [-help] [flags] [arguments]\n\nWitan has these commands of Consul:\n";
  text += fmt::format("  {:31}Run a server or a client agent.\n", "agent");
  text += fmt::format("  {:31}Check configuration files.\n", "validate");
  bool is_group = false;
  for (const ConsulCommand& command : kConsulCommands) {
    text += fmt::format("  {:31}{}\n", command.name, command.help.substr(0, command.help.find('\n')));
    is_group = is_group || (!words.empty() && command.name.starts_with(words[0] + ' '));
  }
  const bool asked = !words.empty() && (words.back() == "-h" || words.back().ends_with("-help"));
  const std::string_view meant = asked ? "" : meant_consul_command(words);
  if (!meant.empty()) text += fmt::format("\nUnknown command; is `consul {}` meant?\n", meant);
  std::fputs(text.c_str(), asked ? stdout : stderr);
  return asked ? 0 : is_group ? 1 : 127;
}

}  // namespace

int run_consul_command(std::span<const std::string> words, HclReader read) {
  if (words.size() == 1 && (words[0] == "-v" || words[0] == "-version" || words[0] == "--version")) {
    return *consul_version({}, {});
  }
  for (const ConsulCommand& command : kConsulCommands) {
    const std::vector<std::string_view> name = config::words_in(command.name);
    if (words.size() < name.size() || !std::equal(name.begin(), name.end(), words.begin())) continue;
    Result<int> code = run_consul_action(command, words.subspan(name.size()), read);
    std::fflush(stdout);
    if (std::ferror(stdout) != 0) code = fail(Code::Io, "Error! The output could not be written");
    if (!code) print_error(code.error().message);
    return code.value_or(1);
  }
  return print_consul_usage(words);
}

std::vector<std::string_view> consul_command_names() {
  std::vector<std::string_view> names;
  for (const ConsulCommand& command : kConsulCommands) names.push_back(command.name);
  return names;
}

int print_line(std::string_view line) { return print_text(shown(line)); }

int print_text(std::string_view text) {
  print_output(text);
  std::fputc('\n', stdout);
  std::fflush(stdout);
  return 0;
}

int print_columns(std::vector<std::vector<std::string>> rows, size_t gap) {
  for (auto& row : rows) std::ranges::transform(row, row.begin(), shown);
  print_output(table(rows, gap));
  std::fflush(stdout);
  return 0;
}

Result<std::string> read_input(const std::string& path, size_t max_mib) {
  return in_context("Error! Failed to read file: " + path,
                    path == "-" ? os::read_to_end(STDIN_FILENO, max_mib) : os::read_whole_file(path, max_mib));
}

Result<std::string> read_text_input(const std::string& path, size_t max_mib) {
  const std::string bytes = TRY(read_input(path, max_mib));
  return in_context(path == "-" ? "standard input" : path, normalize_text(bytes));
}

}  // namespace witan::cli
