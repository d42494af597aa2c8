#include "program/settings/agent_config.h"

#include <vector>

#include <absl/strings/str_split.h>
#include <fmt/format.h>

#include "foundation/os/files/contexts.h"
#include "program/settings/address_template.h"
#include "program/settings/cluster_settings.h"
#include "program/settings/guard_settings.h"
#include "program/settings/tls_settings.h"
#include "services/discovery/definitions.h"

namespace witan::config {
namespace {

Parsed<void> set_agent_endpoints(Config& config, std::string_view text) {
  config.client_agent->endpoints.clear();
  for (const std::string& part : std::vector<std::string>(absl::StrSplit(std::string(text), ','))) {
    std::string_view endpoint = trimmed(part);
    if (endpoint.starts_with("https://")) {
      endpoint.remove_prefix(std::string_view("https://").size());
      if (!config.tls.upstream) config.tls.upstream.emplace();
    }
    const Result<env::Address> address = env::parse_address(endpoint);
    if (!address) return std::unexpected(address.error().message);
    config.client_agent->endpoints.push_back(*address);
  }
  return {};
}

Parsed<void> set_agent_address(Config& config, std::string_view text) {
  return set_own_host(config.client_agent->address, text);
}

Parsed<void> set_agent_config_dir(Config& config, std::string_view text) {
  if (text.empty()) return std::unexpected("expected the path of a directory");
  config.consul.definitions_dir = text;
  return {};
}

Parsed<void> set_agent_node_meta(Config& config, std::string_view text) {
  registry::TextMap& meta = config.consul.options.definitions.node_meta;
  for (const std::string& pair : std::vector<std::string>(absl::StrSplit(std::string(text), ','))) {
    const size_t equals = pair.find('=');
    if (equals == std::string::npos) return std::unexpected(fmt::format("'{}' is not of the form key=value", pair));
    meta[pair.substr(0, equals)] = pair.substr(equals + 1);
  }
  if (const Result<> valid = discovery::validate_node_meta(meta); !valid) return std::unexpected(valid.error().message);
  return {};
}

Setting with_help(std::string_view name, std::string_view help) {
  Setting setting = *find_setting(name);
  setting.help = help;
  return setting;
}

std::vector<Setting> make_agent_settings() {
  std::vector<Setting> out = {
      {"endpoints", "ADDRESSES", "etcd API addresses of the members, separated by commas (required without --context)",
       set_agent_endpoints},
      {"context", "NAME|FILE",
       "addresses, authority and token from witan grant --agent; --endpoints replaces the whole context (default: "
       "none)",
       [](Config& c, std::string_view t) { return set_filled_text(c.client_agent->context, t); }},
      with_help("name", "name of this machine's node, unique in its cluster (default: the host name)"),
      with_help("data-dir", "directory for registrations and last known answers (default ./witan-agent-data)"),
      {"advertise", "HOST",
       "address of the node (default: the machine's only private address, or else that of the route to the members)",
       set_agent_address},
      {"config-dir", "DIR", "directory of .json and .hcl files like that of --consul-definitions (default: none)",
       set_agent_config_dir},
      {"node-meta", "KEY=VALUE,...", "metadata of the node; may be repeated (default: none)", set_agent_node_meta},
      with_help("consul-listen", "address for clients of Consul's HTTP API (default 127.0.0.1:8500)"),
      with_help("consul-datacenter",
                "name of the datacenter, as on the members (default: theirs with --context, or else dc1)"),
      *find_setting("consul-definitions"),
      *find_setting("consul-default-token"),
      *find_setting("consul-default-token-file"),
      *find_setting("token-persistence"),
      {"agent-token", "SECRET", "token that may write this machine's node, while access control is on (default: none)",
       [](Config& c, std::string_view t) { return set_filled_text(c.consul.options.acl.agent_token, t); }},
      {"agent-token-file", "FILE", "file that contains the value of --agent-token (default: none)",
       [](Config& c, std::string_view t) { return set_secret_from_file(c.consul.options.acl.agent_token, t); }},
      *find_setting("insecure-clients"),
      with_help("dns-listen", "address for DNS queries, over UDP and TCP (default 127.0.0.1:8600)"),
  };
  out.insert(out.end(), guard_settings().begin(), guard_settings().end());
  out.insert(out.end(), agent_tls_settings().begin(), agent_tls_settings().end());
  for (const Setting& setting : settings()) {
    const bool is_shared = setting.name.starts_with("dns-") || setting.name.starts_with("log-");
    if (is_shared && setting.name != "dns-listen") out.push_back(setting);
  }
  return out;
}

// The selected context does not count, because the callers of an agent would get the rights of the operator.
Result<> apply_agent_context(Config& config, const ConfigSources& sources) {
  const os::Context context = TRY(os::Contexts(sources.environment).read(config.client_agent->context));
  if (!context.text.keys.empty())
    return fail(Code::Invalid,
                "an agent must not use the operator's context: make its own with `witan grant NAME --agent`");
  const os::CertificateFiles files = context.files();
  if (!config.tls.upstream && (files.has_authorities() || !files.certificate.empty())) config.tls.upstream = files;
  const Parsed<void> named = set_agent_endpoints(config, context.text.get("endpoints"));
  if (!named) return fail(Code::Invalid, named.error());
  if (context.text.get("token").empty()) return {};
  for (const auto setting : {&discovery::AclOptions::agent_token, &discovery::AclOptions::dns_token}) {
    std::string& token = config.consul.options.acl.*setting;
    if (!token.empty()) continue;
    token = context.text.get("token");
    config.client_agent->context_tokens.push_back(setting);
  }
  config.client_agent->read_context_token = [context] { return context.renewed("token"); };
  return {};
}

OwnAddress own_address_of_agent(const std::vector<env::Address>& members, const ConfigSources& sources) {
  const std::vector<std::string> at_start = private_addresses(sources.interfaces());
  Result<std::string> chosen = at_start.size() == 1 ? at_start.front() : choose_own_address(members, sources);
  if (!chosen) chosen.error().message += ": set --advertise if this lasts";
  const auto choose = [members, sources](const std::string& routed) {
    const std::vector<std::string> present = private_addresses(sources.interfaces());
    return present.size() == 1 ? present.front() : choose_own_address(members, sources, routed);
  };
  const auto apply = [](Config& config, const std::string& host) {
    config.consul.options.address = config.client_agent->address = host;
    return Result<>();
  };
  return {.host = chosen, .others = members, .choose = choose, .apply = apply};
}

}  // namespace

std::span<const Setting> agent_settings() {
  static const std::vector<Setting> all = make_agent_settings();
  return all;
}

Config default_agent_config(const ConfigSources& sources) {
  Config config;
  config.client_agent = ClientAgentConfig();
  config.name = sources.host_name;
  config.data_dir = "witan-agent-data";
  config.consul.options.datacenter.clear();  // until complete_agent_config()
  return config;
}

Result<> complete_agent_config(Config& config, const ConfigSources& sources) {
  ClientAgentConfig& agent = *config.client_agent;
  if (!agent.context.empty() && !agent.endpoints.empty())
    config.warnings.emplace_back("the context has no effect, because a setting names the endpoints");
  if (std::string& datacenter = config.consul.options.datacenter; datacenter.empty()) {
    // The name keeps an agent out of a wrong cluster. The credentials of a context do that, too.
    agent.learns_datacenter = !agent.context.empty() && agent.endpoints.empty();
    datacenter = discovery::Options().datacenter;
  }
  if (!agent.context.empty() && agent.endpoints.empty()) TRY(apply_agent_context(config, sources));
  if (!agent.address.empty()) return {};
  config.own_address = own_address_of_agent(agent.endpoints, sources);
  agent.address = config.own_address->host.value_or(kUnchosenHost);
  return {};
}

Result<> check_client_agent(Config& config) {
  if (config.client_agent->endpoints.empty() && !config.client_agent->peer_ports) {
    return fail(Code::Invalid, "--endpoints is required: name the members, such as 10.0.0.1:2379,10.0.0.2:2379");
  }
  ConsulConfig& consul = config.consul;
  TRY(check_tls(config));
  if (!consul.dns_required) close_dns_beside_client_certificates(config);
  if (!consul.listen && !consul.dns_listen) {
    return fail(Code::Invalid, "the ports for HTTP and DNS are both off: no client could connect");
  }
  config.etcd_listen = config.peer_listen = config.zookeeper.listen = config.zookeeper.admin_listen = std::nullopt;
  config.initial_cluster.clear();
  config.join_existing = false;
  consul.listen_required = consul.dns_required = true;
  consul.options.own_node = consul.options.client_agent = true;
  consul.options.name = config.name;
  consul.options.address = config.client_agent->address;
  return check(config);
}

}  // namespace witan::config
