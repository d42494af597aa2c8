#include "program/settings/consul_config.h"

#include <algorithm>
#include <map>

#include <absl/strings/ascii.h>
#include <fmt/format.h>
#include <fmt/ranges.h>

#include "api/consul/server.h"
#include "foundation/base/json.h"
#include "program/settings/address_template.h"
#include "program/settings/agent_config.h"
#include "program/settings/consul_rights.h"
#include "program/settings/consul_settings.h"
#include "program/settings/definitions_file.h"
#include "program/settings/guard_settings.h"
#include "services/discovery/host_or_address.h"

namespace witan::config {
namespace {

// ---- Flags and files

// A flag and the same setting in a file. '$' stands for the value as a string, '#' for a number or a Boolean.
struct AgentFlag {
  std::string_view declared;
  std::string_view json;  // empty: the flag has no key
};

constexpr AgentFlag kAgentFlags[] = {
    {"dev", ""},
    {"config-file=FILE", ""},
    {"config-dir=DIRECTORY", ""},
    {"config-format=json|hcl", ""},
    {"hcl=TEXT", ""},
    {"data-dir=DIRECTORY", R"("data_dir":$)"},
    {"node=NAME", R"("node_name":$)"},
    {"node-id=UUID", R"("node_id":$)"},
    {"node-meta=KEY:VALUE", R"("node_meta":{$})"},
    {"datacenter=NAME", R"("datacenter":$)"},
    {"alt-domain=NAME", R"("alt_domain":$)"},
    {"recursor=ADDRESS", R"("recursors":[$])"},
    {"domain=NAME", R"("domain":$)"},
    {"client=HOST", R"("client_addr":$)"},
    {"http-port=PORT", R"("ports":{"http":#})"},
    {"https-port=PORT", R"("ports":{"https":#})"},
    {"dns-port=PORT", R"("ports":{"dns":#})"},
    {"server", R"("server":#)"},
    {"bootstrap", R"("bootstrap":#)"},
    {"bootstrap-expect=N", R"("bootstrap_expect":#)"},
    {"retry-join=ADDRESS", R"("retry_join":[$])"},
    {"join=ADDRESS", R"("start_join":[$])"},
    {"retry-join-wan=ADDRESS", R"("retry_join_wan":[$])"},
    {"join-wan=ADDRESS", R"("start_join_wan":[$])"},
    {"advertise-wan=HOST", R"("advertise_addr_wan":$)"},
    {"serf-wan-bind=HOST", R"("serf_wan":$)"},
    {"serf-wan-port=PORT", R"("ports":{"serf_wan":#})"},
    {"bind=HOST", R"("bind_addr":$)"},
    {"advertise=HOST", R"("advertise_addr":$)"},
    {"serf-lan-bind=HOST", R"("serf_lan":$)"},
    {"serf-lan-port=PORT", R"("ports":{"serf_lan":#})"},
    {"server-port=PORT", R"("ports":{"server":#})"},
    {"encrypt=KEY", R"("encrypt":$)"},
    {"enable-script-checks", R"("enable_script_checks":#)"},
    {"enable-local-script-checks", R"("enable_local_script_checks":#)"},
    {"log-level=LEVEL", R"("log_level":$)"},
    {"log-json", R"("log_json":#)"},
    {"pid-file=FILE", R"("pid_file":$)"},
};

constexpr std::string_view kOtherAgentFlags =
    "auto-reload-config disable-host-node-id disable-keyring-file grpc-port= grpc-tls-port= "
    "log-file= log-rotate-bytes= log-rotate-duration= log-rotate-max-files= protocol= "
    "raft-protocol= rejoin "
    "retry-interval= retry-interval-wan= retry-max= retry-max-wan= "
    "syslog ui ui-content-path= ui-dir=";

Result<> merge_flag(AgentSettings& agent, const std::string& name, const std::string& value) {
  for (const AgentFlag& flag : kAgentFlags) {
    if (flag.declared.substr(0, flag.declared.find('=')) != name) continue;
    if (flag.json.empty()) return {};
    std::string json = fmt::format("{{{}}}", flag.json);
    const size_t at = json.find_first_of("$#");
    const bool plain = !flag.declared.contains('=') || value.find_first_not_of("-0123456789") == std::string::npos;
    std::string written = json[at] == '#' && plain ? value : json_string(value);
    if (name == "node-meta") {
      const size_t colon = std::min(value.find(':'), value.size());
      written =
          json_string(value.substr(0, colon)) + ':' + json_string(value.substr(std::min(colon + 1, value.size())));
    }
    return merge_agent_document(agent, TRY(Document::of_flag('-' + name, json.replace(at, 1, written))));
  }
  if (name == "ui") agent.ui = value != "false";
  agent.without_effect.insert('-' + name);
  return {};
}

Result<> merge_agent_text(AgentSettings& agent, const std::string& source, std::string_view text, Syntax syntax) {
  return merge_agent_document(agent, TRY(Document::parse(source, text, syntax)));
}

// As in Consul, both flags accept a file or a directory.
std::vector<std::string> agent_files(const GoFlags& flags, const ConfigSources& sources) {
  std::vector<std::string> files;
  for (const auto& [flag, path] : flags.given) {
    if (flag != "config-file" && flag != "config-dir") continue;
    std::ranges::copy(files_at(path, sources, !flags.text("config-format").empty()), std::back_inserter(files));
  }
  return files;
}

Result<AgentSettings> read_agent_settings(const GoFlags& flags, const ConfigSources& sources) {
  if (!flags.arguments.empty()) return fail(Code::Invalid, "unexpected argument " + flags.arguments[0]);
  AgentSettings agent;
  agent.refusals = sources.refusals;
  if (flags.is_on("dev")) {
    agent.server = agent.options.pretty = true;
    agent.bind_addr = "127.0.0.1";
  }
  const std::string format = flags.text("config-format");
  if (!format.empty() && format != "json" && format != "hcl") {
    return fail(Code::Invalid, "-config-format must be either 'hcl' or 'json'");
  }
  for (const std::string& path : agent_files(flags, sources)) {
    const Result<std::string> contents = sources.read_file(path);
    const Syntax syntax = syntax_of_file(format.empty() ? path : '.' + format);
    TRY(sources.refusals.note(contents ? merge_agent_text(agent, path, *contents, syntax) : contents.error()));
  }
  for (const auto& [name, value] : flags.given) TRY(merge_flag(agent, name, value));
  for (const std::string& text : flags.all("hcl")) TRY(merge_agent_text(agent, "-hcl", text, Syntax::Hcl));
  if (agent.node_name.empty()) agent.node_name = sources.host_name;
  if (agent.bootstrap && agent.bootstrap_expect > 1) {
    return fail(Code::Invalid, agent.where("bootstrap") + " and bootstrap_expect exclude each other");
  }
  if (agent.bootstrap_expect == 0 && (agent.bootstrap || flags.is_on("dev"))) agent.bootstrap_expect = 1;
  return agent;
}

// ---- Addresses and members

constexpr size_t kMaxAgentAddresses = 256;  // in one text

// Expands the templates of a setting, and splits it at spaces. The result is not empty and has no duplicates.
Result<std::vector<env::Address>> agent_addresses(const std::string& where, const std::string& text, uint16_t port,
                                                  const ConfigSources& sources) {
  const auto invalid = [&](std::string_view why) { return fail(Code::Invalid, fmt::format("{}: {}", where, why)); };
  const Parsed<std::string> expanded = text.contains("{{") ? expand_addresses(text, sources.interfaces()) : text;
  if (!expanded) return invalid("in the template, " + expanded.error());
  std::vector<env::Address> out;
  for (const std::string_view word : words_in(trimmed(*expanded))) {
    const Result<env::Address> address = discovery::parse_host_or_address(std::string(word), port);
    if (!address) return invalid(address.error().message);
    if (std::ranges::find(out, *address) == out.end()) out.push_back(*address);
    if (out.size() > kMaxAgentAddresses)
      return invalid(fmt::format("at most {} addresses are allowed", kMaxAgentAddresses));
  }
  if (out.empty() && text.contains("{{"))
    return fail(Code::Unavailable, where + ": the template finds no address on this machine");
  if (out.empty()) return invalid("expected an address");
  return out;
}

Result<env::Address> one_serf_address(const AgentSettings& agent, std::string_view key, const std::string& text,
                                      const ConfigSources& sources) {
  const std::vector<env::Address> all = TRY(agent_addresses(agent.where(key), text, agent.serf_port, sources));
  if (all.size() == 1) return all[0];
  return fail(Code::Invalid,
              fmt::format("{}: expected one address, but found {} and {}", agent.where(key), all[0].host, all[1].host));
}

Result<env::Address> bound_agent_address(const AgentSettings& agent, const ConfigSources& sources) {
  if (!agent.serf_addr.empty()) return one_serf_address(agent, "serf_lan", agent.serf_addr, sources);
  return one_serf_address(agent, "bind_addr", agent.bind_addr, sources);
}

bool has_host_name(const env::Address& address) {
  return !address.host.contains(':') && address.host.find_first_not_of("0123456789.") != std::string::npos;
}

using AgentServers = std::map<std::string, env::Address>;  // by the text of the address

std::vector<std::string> external_addresses(const Interfaces& interfaces) {
  std::vector<std::string> out;
  for (const os::InterfaceAddress& one : interfaces) {
    if (os::is_external_ipv4(one.address)) out.push_back(one.address);
  }
  return out;
}

// Returns the address under which the other servers list this server.
Result<env::Address> own_agent_address(const AgentSettings& agent, const AgentServers& listed,
                                       const ConfigSources& sources) {
  if (!agent.advertise_addr.empty()) return one_serf_address(agent, "advertise_addr", agent.advertise_addr, sources);
  const env::Address bound = TRY(bound_agent_address(agent, sources));
  const Interfaces interfaces = sources.interfaces();
  std::vector<std::string> hosts = bound.is_wildcard() ? external_addresses(interfaces) : std::vector{bound.host};
  if (hosts.empty()) hosts = {"127.0.0.1"};
  const bool is_unique = hosts.size() == 1;
  hosts.insert(hosts.end(), {agent.node_name, sources.host_name});
  for (const std::string& host : hosts) {
    if (const env::Address own{host, bound.port}; listed.contains(own.text())) return own;
  }
  if (is_unique) return env::Address{hosts[0], bound.port};
  if (const auto found = private_addresses(interfaces); found.size() == 1) return env::Address{found[0], bound.port};
  return fail(Code::Invalid, "this machine has several addresses: choose one with -bind or -advertise");
}

// True if `servers` and this server are exactly the expected servers.
bool lists_all_servers(const AgentSettings& agent, AgentServers servers, const env::Address& own) {
  const bool is_listed = !servers.emplace(own.text(), own).second;
  // A list of the other servers by name does not tell the name of this server.
  const bool same_form =
      std::ranges::all_of(servers, [&](const auto& one) { return has_host_name(one.second) == has_host_name(own); });
  return servers.size() == agent.bootstrap_expect && (is_listed || same_form);
}

Result<AgentServers> joined_servers(const AgentSettings& agent, const ConfigSources& sources) {
  AgentServers servers;
  for (const JoinAddress& join : agent.join) {
    const auto all = agent_addresses(join.where, join.text, agent.serf_port, sources);
    if (!all) TRY(sources.refusals.note(all.error()));
    for (const env::Address& address : all.value_or(std::vector<env::Address>{{"localhost", agent.serf_port}}))
      servers.emplace(address.text(), address);
  }
  return servers;
}

std::vector<env::Address> addresses_of(const AgentServers& servers) {
  std::vector<env::Address> out;
  out.reserve(servers.size());
  for (const auto& [text, address] : servers) out.push_back(address);
  return out;
}

// The peer port is Consul's gossip port, because -retry-join names only this port of the other servers.
Result<> apply_agent_members(Config& config, const AgentSettings& agent, const ConfigSources& sources) {
  const bool members_given = sources.environment("WITAN_INITIAL_CLUSTER").has_value();
  AgentServers servers;
  if (!members_given) servers = TRY(joined_servers(agent, sources));
  const env::Address own = TRY(own_agent_address(agent, servers, sources));
  config.peer_listen = TRY(bound_agent_address(agent, sources));
  config.peer_advertise = own;
  if (members_given) return {};
  const bool has_own_peer_port =
      sources.environment("WITAN_PEER_LISTEN") || sources.environment("WITAN_PEER_ADVERTISE");
  if (has_own_peer_port && agent.bootstrap_expect == 1 && lists_all_servers(agent, servers, own)) {
    // This server is managed as a member of `witan serve` is.
    config.peer_listen.reset();
    config.peer_advertise->port = agent.server_port;
    return {};
  }
  config.founding =
      Founding{.seeds = addresses_of(servers), .expect = agent.bootstrap_expect, .server_port = agent.server_port};
  if (agent.bootstrap_expect <= 1) return {};
  // The token also refuses the data directory of a single server, which would remain a cluster of its own.
  config.initial_cluster_token = "consul-" + config.consul.options.datacenter;
  if (!lists_all_servers(agent, servers, own)) return {};
  // The id of the cluster is derived from these addresses.
  servers.emplace(own.text(), own);
  for (const auto& [text, address] : servers) config.initial_cluster.push_back({.name = text, .address = address});
  return {};
}

// Releases without federation have accepted any text, so an unusable address is only a warning.
void apply_agent_wan(Config& config, const AgentSettings& agent, const ConfigSources& sources) {
  if (agent.wan_port == 0) return;
  const auto addresses = [&](const std::string& where, const std::string& text) {
    auto all = agent_addresses(where, text, agent.wan_port, sources);
    if (!all) config.warnings.push_back(all.error().message + "; the address is ignored");
    return all.value_or(std::vector<env::Address>());
  };
  FederationConfig& federation = config.federation;
  for (const JoinAddress& join : agent.wan_join)
    std::ranges::copy(addresses(join.where, join.text), std::back_inserter(federation.wan_seeds));
  const auto bound = addresses(agent.where("serf_wan"), agent.wan_addr.empty() ? agent.bind_addr : agent.wan_addr);
  if (bound.empty()) return;
  federation.wan_listen = {bound[0].host, agent.wan_port};
  federation.wan_advertise = {
      agent.wan_addr.empty() || bound[0].is_wildcard() ? config.peer_advertise->host : bound[0].host, agent.wan_port};
  if (!agent.wan_advertise_addr.empty()) {
    for (const env::Address& one : addresses(agent.where("advertise_addr_wan"), agent.wan_advertise_addr))
      federation.wan_advertise = one;
  }
  federation.expects_wan = !agent.wan_join.empty() || !agent.options.primary_datacenter.empty();
}

Result<> apply_client_agent(Config& config, const AgentSettings& agent, const ConfigSources& sources) {
  if (agent.bootstrap_expect > 0)
    return fail(Code::Invalid,
                agent.where(agent.bootstrap ? "bootstrap" : "bootstrap_expect") + " is only for servers: add -server");
  const AgentServers servers = TRY(joined_servers(agent, sources));
  if (servers.empty()) {
    config.warnings.emplace_back(
        "there is no retry_join, so this client agent needs -retry-join or `consul join` once");
  }
  config.peer_advertise = TRY(own_agent_address(agent, servers, sources));
  config.client_agent = ClientAgentConfig{.endpoints = addresses_of(servers),
                                          .peer_ports = true,
                                          .address = config.peer_advertise->host,
                                          .leave_on_terminate = agent.leave_on_terminate.value_or(true),
                                          .leave_on_interrupt = !agent.skip_leave_on_interrupt.value_or(false)};
  return {};
}

Result<> apply_agent_listen(ConsulConfig& consul, const AgentSettings& agent, const ConfigSources& sources) {
  for (const bool is_http : {true, false}) {
    std::optional<env::Address>& first = is_http ? consul.listen : consul.dns_listen;
    const std::string& own = is_http ? agent.http_addr : agent.dns_addr;
    const uint16_t port = is_http ? agent.http_port : agent.dns_port;
    first.reset();
    if (port == 0) continue;
    const std::string where = agent.where(own.empty() ? "client_addr" : is_http ? "addresses.http" : "addresses.dns");
    const std::vector<env::Address> all =
        TRY(agent_addresses(where, own.empty() ? agent.client_addr : own, port, sources));
    first = all[0];
    (is_http ? consul.more_listen : consul.more_dns_listen).assign(all.begin() + 1, all.end());
  }
  return {};
}

Result<> apply_agent_tls(Config& config, AgentSettings& agent, const ConfigSources& sources) {
  const bool has_own = !agent.tls.https_addr.empty();
  std::vector<env::Address> https;
  if (agent.tls.https_port != 0) {
    https = TRY(agent_addresses(agent.where(has_own ? "addresses.https" : "client_addr"),
                                has_own ? agent.tls.https_addr : agent.client_addr, agent.tls.https_port, sources));
  }
  return apply_consul_tls(config, agent, https, sources.environment);
}

// ---- Other settings

Result<> apply_agent_basics(Config& config, const AgentSettings& agent) {
  config.etcd_listen.reset();
  config.zookeeper.listen.reset();
  config.consul.listen_required = config.consul.dns_required = true;
  config.consul.options = agent.options;
  config.consul.options.always_store_settings = true;
  config.consul.options.own_node = config.consul.is_command = true;
  config.console = agent.ui;
  if (!agent.server) config.consul.options.mesh.signs = true;  // as in Consul, the servers decide
  absl::AsciiStrToLower(&config.consul.options.primary_datacenter);
  discovery::DnsOptions& dns = config.consul.options.dns;
  for (std::string* domain : {&dns.domain, &dns.alt_domain}) {
    absl::AsciiStrToLower(domain);
    if (domain->ends_with('.')) domain->pop_back();
  }
  if (dns.domain.empty()) return fail(Code::Invalid, agent.where("domain") + ": expected a name such as consul");
  for (const std::string_view key : {"domain", "alt_domain"}) {
    discovery::Options alone;
    alone.dns.domain = key == "domain" ? dns.domain : dns.alt_domain;
    const Result<> valid = alone.dns.domain.empty() ? Result<>() : api::consul::check_definitions(alone);
    if (!valid) return fail(Code::Invalid, fmt::format("{}: {}", agent.where(key), valid.error().message));
  }
  if (agent.log_json) config.log_format = os::LogFormat::Json;
  const std::string level = absl::AsciiStrToLower(agent.log_level);
  TRY(apply_setting(config, *find_setting("log-level"),
                    level == "trace" ? "debug"
                    : level == "err" ? "error"
                                     : level,
                    agent.where("log_level")));
  TRY(apply_setting(config, *find_setting("name"), agent.node_name, agent.where("node_name")));
  TRY(apply_setting(config, *find_setting("consul-datacenter"), absl::AsciiStrToLower(agent.options.datacenter),
                    agent.where("datacenter")));
  config.consul.options.names_datacenter = agent.places.contains("datacenter");
  return {};
}

Result<> apply_agent_data_dir(Config& config, const AgentSettings& agent) {
  if (agent.data_dir.empty()) return fail(Code::Invalid, "data_dir cannot be empty: use -data-dir, or -dev");
  config.data_dir = agent.data_dir + "/witan";
  config.replaced_dirs = {agent.data_dir};
  return {};
}

// Consul takes acl_datacenter for the primary. Witan does not, because a new secondary loses its own tokens.
Result<> check_acl_datacenter(const Config& config, const AgentSettings& agent) {
  const discovery::Options& options = config.consul.options;
  const std::string named = absl::AsciiStrToLower(agent.acl_datacenter);
  if (!agent.server || !options.primary_datacenter.empty() || named.empty() || named == options.datacenter) return {};
  return fail(Code::Invalid,
              fmt::format("{} does not make this datacenter a secondary, so any client could bootstrap its ACLs: set "
                          "primary_datacenter to {} to use the tokens there, or to {} to have own tokens",
                          agent.where("acl_datacenter"), named, options.datacenter));
}

Result<> check_agent_scripts(Config& config, const AgentSettings& agent) {
  if (agent.script_checks) {
    config.warnings.emplace_back("enable_script_checks allows only the scripts of this configuration, none over HTTP");
  }
  if (agent.script_checks || agent.local_script_checks || agent.definitions.first_script.empty()) return {};
  return fail(Code::Invalid,
              agent.definitions.first_script + ": the check has a script: set enable_local_script_checks");
}

// Returns why a single server, which works without its peer port, must leave that port closed; empty: no reason.
std::string_view peer_port_obstacle(const Config& config, const AgentSettings& agent, const ConfigSources& sources) {
  if (!config.founding || config.founding->expect != 1 || !config.peer_listen) return {};
  for (const auto& other :
       {config.consul.listen, config.consul.dns_listen, config.etcd_listen, config.zookeeper.listen}) {
    if (other && other->port == config.peer_listen->port) return "ports.serf_lan is also a port for clients";
  }
  if (config.tls.peers.is_required()) return {};
  if (!config.cluster_key_file.empty()) {
    return sources.read_file(config.cluster_key_file) ? "" : "the cluster key file cannot be read";
  }
  return agent.encrypt.empty() || config.has_cluster_key()
             ? ""
             : "encrypt is no key of `consul keygen`, and WITAN_CLUSTER_KEY_FILE is not set";
}

Result<> check_agent_exposure(Config& config, const AgentSettings& agent) {
  constexpr std::string_view kRemedy =
      "make a key with `witan key FILE`, copy it to all agents and start each with WITAN_CLUSTER_KEY_FILE=FILE";
  const bool is_protected = config.authenticates_peers();
  if (!agent.encrypt.empty() && (config.peer_listen || config.client_agent) && !is_protected) {
    return fail(Code::Invalid,
                fmt::format("{} is no key of `consul keygen`: correct it, or {}", agent.where("encrypt"), kRemedy));
  }
  // An open peer port is only a warning, because the replaced server had no protection either.
  if (!check_exposure(config)) {
    config.warnings.push_back(fmt::format("any host that reaches the peer port {} can change all data: {}",
                                          config.peer_listen->text(), kRemedy));
  }
  const discovery::Options& options = config.consul.options;
  const bool admits_anybody = !options.acl.enabled || options.acl.default_allow.value_or(true);
  if (config.peer_listen && options.mesh.signs_for_agents && options.mesh.guest_secret.empty() && admits_anybody) {
    config.warnings.push_back(fmt::format(
        "with auto_encrypt, any host that reaches the peer port {} can be an agent: set encrypt, or deny by default",
        config.peer_listen->text()));
  }
  return {};
}

Result<Config> config_of_agent(AgentSettings agent, bool is_dev, const ConfigSources& sources) {
  if (agent.serf_port == 0)
    return fail(Code::Invalid, agent.where("ports.serf_lan") + " must be a port from 1 to 65535");
  Config config;
  config.refusals = sources.refusals;
  const Refusals& refusals = sources.refusals;
  TRY(refusals.note(apply_agent_basics(config, agent)));
  TRY(refusals.note(apply_agent_listen(config.consul, agent, sources)));
  TRY(refusals.note(add_definitions(config, agent.definitions)));
  TRY(refusals.note(agent.server ? apply_agent_members(config, agent, sources)
                                 : apply_client_agent(config, agent, sources)));
  if (agent.server && config.peer_advertise) apply_agent_wan(config, agent, sources);
  if (!agent.server && !agent.wan_join.empty()) agent.without_effect.insert("retry_join_wan");
  config.data_dir.clear();
  if (!is_dev) TRY(refusals.note(apply_agent_data_dir(config, agent)));
  if (!is_dev) adopt_persisted_tokens(config, agent, sources);
  TRY(apply_environment(config, sources));
  if (config.client_agent) TRY(apply_environment(config, sources, guard_settings()));
  TRY(read_named_files(config, sources));
  TRY(refusals.note(apply_agent_tls(config, agent, sources)));
  if (const std::string_view obstacle = peer_port_obstacle(config, agent, sources); !obstacle.empty()) {
    config.peer_listen.reset();
    config.warnings.push_back(fmt::format("other agents cannot join this server, because {}", obstacle));
  }
  TRY(refusals.note(config.client_agent ? check_client_agent(config) : check(config)));
  TRY(refusals.note(check_agent_scripts(config, agent)));
  TRY(refusals.note(check_acl_datacenter(config, agent)));
  TRY(refusals.note(compare_rights_with_consul(config, agent)));
  TRY(refusals.note(check_agent_exposure(config, agent)));
  if (is_dev && !agent.data_dir.empty()) agent.without_effect.insert("data_dir");
  if (!config.cluster_key_file.empty() || config.tls.peers.is_required() || config.tls.peers.is_guest())
    config.cluster_key.clear();
  if (!agent.encrypt.empty() && config.cluster_key.empty() && config.consul.options.mesh.guest_secret.empty())
    agent.without_effect.insert("encrypt");
  if (agent.server) {
    for (const std::string key : {"-ui", "ui", "ui_config.enabled"}) agent.without_effect.erase(key);
  }
  if (agent.server && agent.leave_on_terminate.value_or(false)) agent.without_effect.insert("leave_on_terminate");
  if (agent.server && !agent.skip_leave_on_interrupt.value_or(true))
    agent.without_effect.insert("skip_leave_on_interrupt");
  const discovery::Options& options = config.consul.options;
  if ((!agent.server || options.is_secondary()) && !options.mesh.initial_entries.empty())
    agent.without_effect.insert("config_entries");
  std::ranges::copy(agent.ignored_entries, std::back_inserter(config.warnings));
  if (!agent.without_effect.empty()) {
    config.warnings.push_back(fmt::format("settings without effect here: {}", fmt::join(agent.without_effect, ", ")));
  }
  return config;
}

bool chooses_own_address(const AgentSettings& agent, const ConfigSources& sources) {
  if (!agent.advertise_addr.empty()) return agent.advertise_addr.contains("{{");
  return (agent.serf_addr + agent.bind_addr).contains("{{") ||
         bound_agent_address(agent, sources).value_or(env::Address()).is_wildcard();
}

// Any address of an agent may be a template, so a change derives the whole Config again.
OwnAddress own_address_of_consul(const AgentSettings& agent, bool is_dev, const ConfigSources& sources) {
  const auto derive = [agent, is_dev, sources] { return config_of_agent(agent, is_dev, sources); };
  const auto choose = [derive](const std::string&) -> Result<std::string> {
    const Config fresh = TRY(derive());
    return fresh.peer_advertise->host;
  };
  const auto apply = [derive](Config& config, const std::string&) -> Result<> {
    Config fresh = TRY(derive());
    if (fresh.data_dir.empty()) fresh.data_dir = config.data_dir;
    fresh.reread = config.reread;
    config = std::move(fresh);
    return {};
  };
  return {{}, addresses_of(joined_servers(agent, sources).value_or(AgentServers())), choose, apply};
}

}  // namespace

std::string agent_flags() {
  std::string out;
  for (const AgentFlag& flag : kAgentFlags) out.append(flag.declared).append(" ");
  return out;
}

Result<GoFlags> parse_agent_flags(std::span<const std::string> words, const Refusals& refusals) {
  return GoFlags::parse(words, agent_flags().append(kOtherAgentFlags), refusals);
}

Result<AgentConfig> read_agent_config(const GoFlags& flags, const ConfigSources& sources) {
  const AgentSettings agent = TRY(read_agent_settings(flags, sources));
  Config config = TRY(config_of_agent(agent, flags.is_on("dev"), sources));
  config.reread = [flags, sources]() -> Result<Config> { return TRY(read_agent_config(flags, sources)).member; };
  return AgentConfig{std::move(config), agent.pid_file};
}

Result<AgentConfig> read_config_of_starting_agent(const GoFlags& flags, const ConfigSources& sources) {
  const AgentSettings agent = TRY(read_agent_settings(flags, sources));
  const bool is_dev = flags.is_on("dev");
  const Result<Config> complete = config_of_agent(agent, is_dev, sources);
  if (!complete && complete.error().code != Code::Unavailable) return complete.error();
  Config config = complete.value_or(Config{.data_dir = ""});
  if (!complete) TRY(apply_agent_basics(config, agent));
  if (!complete && !is_dev) TRY(apply_agent_data_dir(config, agent));
  if (!complete || chooses_own_address(agent, sources)) {
    config.own_address = own_address_of_consul(agent, is_dev, sources);
    config.own_address->host = complete ? Result<std::string>(config.peer_advertise->host) : complete.error();
  }
  config.reread = [flags, sources]() -> Result<Config> { return TRY(read_agent_config(flags, sources)).member; };
  return AgentConfig{std::move(config), agent.pid_file};
}

Result<std::vector<std::string>> validate_agent_files(const GoFlags& flags, const ConfigSources& sources) {
  AgentSettings agent = TRY(read_agent_settings(flags, sources));
  return TRY(config_of_agent(std::move(agent), false, sources)).warnings;
}

}  // namespace witan::config
