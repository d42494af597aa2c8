#include "config/consul_config.h"

#include <algorithm>
#include <map>

#include <absl/strings/ascii.h>
#include <fmt/format.h>
#include <fmt/ranges.h>

#include "base/json.h"
#include "config/address_template.h"
#include "config/agent_config.h"
#include "config/consul_settings.h"
#include "config/definitions_file.h"
#include "discovery/registration.h"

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
    {"config-format=json", ""},
    {"data-dir=DIRECTORY", R"("data_dir":$)"},
    {"node=NAME", R"("node_name":$)"},
    {"datacenter=NAME", R"("datacenter":$)"},
    {"alt-domain=NAME", R"("alt_domain":$)"},
    {"domain=NAME", R"("domain":$)"},
    {"client=HOST", R"("client_addr":$)"},
    {"http-port=PORT", R"("ports":{"http":#})"},
    {"dns-port=PORT", R"("ports":{"dns":#})"},
    {"server", R"("server":#)"},
    {"bootstrap", R"("bootstrap":#)"},
    {"bootstrap-expect=N", R"("bootstrap_expect":#)"},
    {"retry-join=ADDRESS", R"("retry_join":[$])"},
    {"join=ADDRESS", R"("start_join":[$])"},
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
    "advertise-wan= auto-reload-config disable-host-node-id disable-keyring-file grpc-port= grpc-tls-port= "
    "hcl= https-port= join-wan= "
    "log-file= log-rotate-bytes= log-rotate-duration= log-rotate-max-files= node-id= node-meta= protocol= "
    "raft-protocol= recursor= rejoin "
    "retry-interval= retry-interval-wan= retry-join-wan= retry-max= retry-max-wan= serf-wan-bind= serf-wan-port= "
    "syslog ui ui-content-path= ui-dir=";

Result<> refuse_hcl(const std::string& where) {
  return fail(Code::Invalid,
              where + ": HCL is not supported; write the same keys as JSON, in a file that ends with .json");
}

Result<> merge_from(const std::string& where, AgentSettings& agent, std::string_view json) {
  Result<> merged = merge_agent_json(agent, json);
  if (!merged) merged.error().message.insert(0, where + ": ");
  return merged;
}

Result<> merge_flag(AgentSettings& agent, const std::string& name, const std::string& value) {
  if (name == "hcl" || (name == "config-format" && value != "json")) return refuse_hcl('-' + name);
  for (const AgentFlag& flag : kAgentFlags) {
    if (flag.declared.substr(0, flag.declared.find('=')) != name) continue;
    if (flag.json.empty()) return {};
    std::string json = fmt::format("{{{}}}", flag.json);
    const size_t at = json.find_first_of("$#");
    const bool plain = !flag.declared.contains('=') || value.find_first_not_of("-0123456789") == std::string::npos;
    return merge_from('-' + name, agent, json.replace(at, 1, json[at] == '#' && plain ? value : json_string(value)));
  }
  agent.without_effect.insert('-' + name);
  return {};
}

// As in Consul, both flags accept a file or a directory.
std::vector<std::string> agent_files(const cli::GoFlags& flags, const ConfigSources& sources) {
  std::vector<std::string> files;
  for (const auto& [flag, path] : flags.given) {
    if (flag != "config-file" && flag != "config-dir") continue;
    std::ranges::copy(files_at(path, sources, !flags.text("config-format").empty()), std::back_inserter(files));
  }
  return files;
}

Result<AgentSettings> read_agent_settings(const cli::GoFlags& flags, const ConfigSources& sources) {
  if (!flags.arguments.empty()) return fail(Code::Invalid, "unexpected argument " + flags.arguments[0]);
  AgentSettings agent;
  if (flags.is_on("dev")) {
    agent.server = agent.options.pretty = true;
    agent.bind_addr = "127.0.0.1";
  }
  for (const std::string& path : agent_files(flags, sources)) {
    if (flags.text("config-format", path.ends_with(".hcl") ? "hcl" : "json") != "json") TRY(refuse_hcl(path));
    const std::string contents = TRY(sources.read_file(path));
    if (contents.empty()) return fail(Code::Invalid, path + " is empty: expected a JSON object, at least {}");
    AgentSettings alone;
    TRY(merge_from(path, alone, contents));
    TRY(check_file_definitions(path, alone.options));
    TRY(merge_from(path, agent, contents));
  }
  for (const auto& [name, value] : flags.given) TRY(merge_flag(agent, name, value));
  if (agent.node_name.empty()) agent.node_name = sources.host_name;
  if (!agent.serf_addr.empty()) agent.bind_addr = agent.serf_addr;
  if (agent.bootstrap && agent.bootstrap_expect > 1) {
    return fail(Code::Invalid, "-bootstrap and -bootstrap-expect exclude each other");
  }
  if (agent.bootstrap_expect == 0 && (agent.bootstrap || flags.is_on("dev"))) agent.bootstrap_expect = 1;
  return agent;
}

// ---- Addresses and members

// Parses "host", "host:port", "::1", "[::1]" or "[::1]:port".
Result<env::Address> agent_address(const std::string& text, uint16_t default_port) {
  if (text.empty() || text.find_first_of("{=/ ") != std::string::npos) {
    return fail(Code::Invalid, fmt::format("'{}' is not one IP address or host name; templates, cloud discovery, lists "
                                           "and Unix sockets are not supported",
                                           text));
  }
  if (text.contains("]:") || std::ranges::count(text, ':') == 1) return env::parse_address(text);
  return env::Address{text.starts_with('[') ? text.substr(1, text.size() - 2) : text, default_port};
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
  if (!agent.advertise_addr.empty()) return agent_address(agent.advertise_addr, agent.serf_port);
  const env::Address bound = TRY(agent_address(agent.bind_addr, agent.serf_port));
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

Result<AgentServers> joined_servers(const AgentSettings& agent) {
  AgentServers servers;
  for (const std::string& text : agent.join) {
    const env::Address address = TRY(agent_address(text, agent.serf_port));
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
  if (!members_given) servers = TRY(joined_servers(agent));
  const env::Address own = TRY(own_agent_address(agent, servers, sources));
  config.peer_listen = TRY(agent_address(agent.bind_addr, agent.serf_port));
  config.peer_advertise = own;
  if (members_given) return {};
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

Result<> apply_client_agent(Config& config, const AgentSettings& agent, const ConfigSources& sources) {
  if (agent.bootstrap_expect > 0) return fail(Code::Invalid, "-bootstrap and -bootstrap-expect need -server");
  const AgentServers servers = TRY(joined_servers(agent));
  if (servers.empty()) {
    return fail(Code::Invalid, "a client agent needs the address of a server: use -retry-join, or -server or -dev");
  }
  config.peer_advertise = TRY(own_agent_address(agent, servers, sources));
  config.client_agent = ClientAgentConfig{.endpoints = addresses_of(servers),
                                          .peer_ports = true,
                                          .address = config.peer_advertise->host,
                                          .leave_on_terminate = agent.leave_on_terminate.value_or(true),
                                          .leave_on_interrupt = !agent.skip_leave_on_interrupt.value_or(false)};
  return {};
}

Result<std::optional<env::Address>> agent_listen(const AgentSettings& agent, const std::string& host, uint16_t port) {
  if (port == 0) return std::nullopt;
  return TRY(agent_address(host.empty() ? agent.client_addr : host, port));
}

// ---- Other settings

Result<> apply_agent_basics(Config& config, const AgentSettings& agent) {
  config.etcd_listen.reset();
  config.zookeeper.listen.reset();
  config.consul.listen = TRY(agent_listen(agent, agent.http_addr, agent.http_port));
  config.consul.dns_listen = TRY(agent_listen(agent, agent.dns_addr, agent.dns_port));
  config.consul.listen_required = config.consul.dns_required = true;
  config.consul.options = agent.options;
  config.consul.options.always_store_settings = true;
  config.consul.options.own_node = true;
  discovery::DnsOptions& dns = config.consul.options.dns;
  for (std::string* domain : {&dns.domain, &dns.alt_domain}) {
    absl::AsciiStrToLower(domain);
    if (domain->ends_with('.')) domain->pop_back();
  }
  if (dns.domain.empty()) return fail(Code::Invalid, "domain: expected a name such as consul");
  if (agent.log_json) config.log_format = os::LogFormat::Json;
  const std::string level = absl::AsciiStrToLower(agent.log_level);
  TRY(apply_setting(config, *find_setting("log-level"),
                    level == "trace" ? "debug"
                    : level == "err" ? "error"
                                     : level,
                    "log_level"));
  TRY(apply_setting(config, *find_setting("name"), agent.node_name, "node_name"));
  return apply_setting(config, *find_setting("consul-datacenter"), absl::AsciiStrToLower(agent.options.datacenter),
                       "datacenter");
}

Result<> apply_agent_data_dir(Config& config, const AgentSettings& agent) {
  if (agent.data_dir.empty()) return fail(Code::Invalid, "data_dir cannot be empty: use -data-dir, or -dev");
  config.data_dir = agent.data_dir + "/witan";
  config.replaced_dirs = {agent.data_dir};
  return {};
}

Result<> refuse_scripts(const Result<discovery::Registration>& registration) {
  if (!registration) return registration.error();
  for (const discovery::CheckDefinition& one : registration->checks) {
    if (one.command.empty()) continue;
    return fail(Code::Invalid, fmt::format("the check {} has a script: set enable_local_script_checks", one.check.id));
  }
  return {};
}

Result<> check_agent_scripts(Config& config, const AgentSettings& agent) {
  if (agent.script_checks) {
    config.warnings.emplace_back("enable_script_checks allows only the scripts of this configuration, none over HTTP");
  }
  if (agent.script_checks || agent.local_script_checks) return {};
  for (const auto& text : agent.options.definitions.services)
    TRY(refuse_scripts(discovery::parse_service_registration(text)));
  for (const auto& text : agent.options.definitions.checks)
    TRY(refuse_scripts(discovery::parse_check_registration(text)));
  return {};
}

// Returns why a single server, which works without its peer port, must leave that port closed; empty: no reason.
std::string_view peer_port_obstacle(const Config& config, const AgentSettings& agent, const ConfigSources& sources) {
  if (!config.founding || config.founding->expect != 1 || !config.peer_listen) return {};
  for (const auto& other :
       {config.consul.listen, config.consul.dns_listen, config.etcd_listen, config.zookeeper.listen}) {
    if (other && other->port == config.peer_listen->port) return "ports.serf_lan is also a port for clients";
  }
  if (!config.cluster_key_file.empty()) {
    return sources.read_file(config.cluster_key_file) ? "" : "the cluster key file cannot be read";
  }
  return agent.encrypt.empty() ? "" : "encrypt does not protect the port, and WITAN_CLUSTER_KEY_FILE is not set";
}

Result<> check_agent_exposure(Config& config, const AgentSettings& agent) {
  constexpr std::string_view kRemedy =
      "make a key with `witan key FILE`, copy it to all agents and start each with WITAN_CLUSTER_KEY_FILE=FILE";
  if (!agent.encrypt.empty() && (config.peer_listen || config.client_agent) && config.cluster_key_file.empty()) {
    return fail(Code::Invalid, fmt::format("encrypt does not protect the connections of Witan's members: {}", kRemedy));
  }
  // An open peer port is only a warning, because the replaced server had no protection either.
  if (!check_exposure(config)) {
    config.warnings.push_back(fmt::format("any host that reaches the peer port {} can change all data: {}",
                                          config.peer_listen->text(), kRemedy));
  }
  return {};
}

}  // namespace

std::string agent_flags() {
  std::string out;
  for (const AgentFlag& flag : kAgentFlags) out.append(flag.declared).append(" ");
  return out;
}

Result<cli::GoFlags> parse_agent_flags(std::span<const std::string> words) {
  return cli::GoFlags::parse(words, agent_flags().append(kOtherAgentFlags));
}

Result<AgentConfig> read_agent_config(const cli::GoFlags& flags, const ConfigSources& sources) {
  AgentSettings agent = TRY(read_agent_settings(flags, sources));
  if (agent.serf_port == 0) return fail(Code::Invalid, "ports.serf_lan must be a port from 1 to 65535");
  Config config;
  TRY(apply_agent_basics(config, agent));
  TRY(agent.server ? apply_agent_members(config, agent, sources) : apply_client_agent(config, agent, sources));
  config.data_dir.clear();
  if (!flags.is_on("dev")) TRY(apply_agent_data_dir(config, agent));
  TRY(apply_environment(config, sources));
  TRY(read_named_files(config, sources));
  if (const std::string_view obstacle = peer_port_obstacle(config, agent, sources); !obstacle.empty()) {
    config.peer_listen.reset();
    config.warnings.push_back(fmt::format("other agents cannot join this server, because {}", obstacle));
  }
  TRY(agent.server ? check(config) : check_client_agent(config));
  TRY(check_agent_scripts(config, agent));
  TRY(check_agent_exposure(config, agent));
  if (flags.is_on("dev") && !agent.data_dir.empty()) agent.without_effect.insert("data_dir");
  if (!agent.encrypt.empty()) agent.without_effect.insert("encrypt");
  if (agent.server && agent.leave_on_terminate.value_or(false)) agent.without_effect.insert("leave_on_terminate");
  if (agent.server && !agent.skip_leave_on_interrupt.value_or(true))
    agent.without_effect.insert("skip_leave_on_interrupt");
  if (!agent.without_effect.empty()) {
    config.warnings.push_back(fmt::format("settings without effect here: {}", fmt::join(agent.without_effect, ", ")));
  }
  config.reread = [flags, sources]() -> Result<Config> { return TRY(read_agent_config(flags, sources)).member; };
  return AgentConfig{std::move(config), agent.pid_file};
}

}  // namespace witan::config
