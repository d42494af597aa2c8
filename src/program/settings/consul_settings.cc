#include "program/settings/consul_settings.h"

#include <algorithm>
#include <utility>

#include <absl/strings/str_split.h>
#include <fmt/format.h>

#include "foundation/wire/json.h"
#include "program/settings/consul_acl.h"
#include "program/settings/consul_serving.h"
#include "program/settings/go_flags.h"
#include "services/discovery/proxies.h"
#include "services/mesh/config_entries.h"
#include "services/mesh/idle_settings.h"
#include "services/mesh/roots.h"

namespace witan::config {
namespace {

// Keys of one object, separated by spaces.
struct AgentKeys {
  std::string_view parent;  // the path of the object, with dots; empty for the top level
  std::string_view names;
};

constexpr std::string_view kTlsKeys =
    "verify_incoming verify_outgoing verify_server_hostname cert_file key_file ca_file ca_path tls_min_version "
    "tls_cipher_suites";
constexpr std::string_view kTlsDetails = "use_auto_cert tls_prefer_server_cipher_suites";

// These keys promise a protection that Witan does not give.
constexpr AgentKeys kAgentSecurityKeys[] = {
    {"", "serf_lan_allowed_cidrs serf_wan_allowed_cidrs"},
    {"audit", "enabled"},
    {"auto_config", "enabled authorization"},

    {"http_config", "block_endpoints allow_write_http_from"},
};

constexpr AgentKeys kAgentKeysWithoutEffect[] = {
    {"",
     "acl_agent_master_token acl_enforce_version_8 "
     "advertise_addr_ipv4 advertise_addr_ipv6 advertise_reconnect_timeout "
     "auto_reload_config autopilot cache check_output_max_size check_update_interval "
     "default_query_time disable_anonymous_signature disable_coordinates disable_host_node_id "
     "disable_http_unprintable_char_filter disable_keyring_file disable_remote_exec disable_update_check "
     "discard_check_output discovery_max_stale enable_agent_tls_for_checks enable_central_service_config "
     "enable_debug enable_syslog encrypt_verify_incoming encrypt_verify_outgoing experiments gossip_lan gossip_wan "
     "license_path locality log_file log_rotate_bytes log_rotate_duration "
     "log_rotate_max_files max_query_time partition peering performance "
     "primary_gateways protocol raft_boltdb raft_logstore raft_protocol raft_snapshot_interval "
     "raft_snapshot_threshold raft_trailing_logs reconnect_timeout reconnect_timeout_wan "
     "rejoin_after_leave reporting retry_interval retry_interval_wan retry_max retry_max_wan rpc "
     "segment segments server_name server_rejoin_age_max "
     "syslog_facility tagged_addresses telemetry translate_wan_addrs ui ui_config ui_content_path ui_dir "
     "unix_sockets use_streaming_backend version xds"},
    {"",
     "advertise_addr_wan_ipv4 advertise_addr_wan_ipv6 check_deregister_interval_min check_reap_interval cloud "
     "disable_kv_key_validation enable_acl_replication enable_xds_load_balancing non_voting_server "
     "primary_gateways_interval raft_prevote_disabled read_replica sync_coordinate_interval_min "
     "sync_coordinate_rate_target"},
    {"", kTlsDetails},
    {"acl", "disabled_ttl enable_token_replication policy_ttl role_ttl"},
    {"acl.tokens", "agent_master agent_recovery managed_service_provider"},
    {"addresses", "grpc grpc_tls"},
    {"connect",
     "ca_config ca_provider enable_mesh_gateway_wan_federation enable_serverless_plugin proxy proxy_defaults "
     "test_ca_leaf_root_change_spread"},
    {"dns_config",
     "allow_stale cache_max_age disable_compression enable_additional_node_meta_txt max_stale "
     "prefer_namespace recursor_strategy use_cache"},
    {"dns_config.soa", "expire refresh retry"},
    {"http_config", "max_header_bytes use_cache"},
    {"ports", "grpc grpc_tls expose_min_port expose_max_port proxy_min_port proxy_max_port"},
    {"tls.defaults", kTlsDetails},
    {"tls.grpc", kTlsKeys},
    {"tls.grpc", kTlsDetails},
    {"tls.https", kTlsDetails},
    {"tls.internal_rpc", kTlsDetails},
};

// An older key, and the key that has replaced it. Consul prefers the newer key, whatever their order.
constexpr std::pair<std::string_view, std::string_view> kReplacedKeys[] = {
    {"acl_default_policy", "acl.default_policy"},
    {"acl_down_policy", "acl.down_policy"},
    {"acl_ttl", "acl.token_ttl"},
    {"acl_enable_key_list_policy", "acl.enable_key_list_policy"},
    {"acl_token", "acl.tokens.default"},
    {"acl_agent_token", "acl.tokens.agent"},
    {"acl_replication_token", "acl.tokens.replication"},
    {"acl_master_token", "acl.tokens.master"},
    {"acl_master_token", "acl.tokens.initial_management"},
    {"ca_file", "tls.defaults.ca_file"},
    {"ca_path", "tls.defaults.ca_path"},
    {"tls_cipher_suites", "tls.defaults.tls_cipher_suites"},
    {"tls_min_version", "tls.defaults.tls_min_version"},
    {"verify_incoming", "tls.defaults.verify_incoming"},
    {"verify_outgoing", "tls.defaults.verify_outgoing"},
    {"verify_server_hostname", "tls.defaults.verify_server_hostname"},
    {"verify_incoming_https", "tls.https.verify_incoming"},
    {"verify_incoming_rpc", "tls.internal_rpc.verify_incoming"},
};

bool is_replaced(const AgentSettings& settings, const Value& entry) {
  return std::ranges::any_of(kReplacedKeys, [&](const auto& keys) {
    return entry.has_name(plain_key(keys.first)) && settings.places.contains(plain_key(keys.second));
  });
}

wire::Json value_at(const wire::Json& object, std::string_view path) {
  const size_t dot = path.find('.');
  return dot == std::string_view::npos ? object[path] : value_at(object[path.substr(0, dot)], path.substr(dot + 1));
}

// Returns the paths of the keys whose values are neither empty nor false.
std::set<std::string> keys_in_use(const wire::Json& root, std::span<const AgentKeys> table) {
  std::set<std::string> out;
  for (const AgentKeys& keys : table) {
    for (const std::string_view name : words_in(keys.names)) {
      const std::string path = fmt::format("{}{}{}", keys.parent, keys.parent.empty() ? "" : ".", name);
      const std::string value = value_at(root, path).encoded();
      if (value != "null" && value != "false" && value != "\"\"" && value != "[]" && value != "{}") out.insert(path);
    }
  }
  return out;
}

void merge_value(std::string& into, const wire::Json& value) { into = value.text(into); }
void merge_value(bool& into, const wire::Json& value) { into = value.flag(into); }
void merge_value(Duration& into, const wire::Json& value) { into = value.duration(into); }
void merge_value(std::optional<bool>& into, const wire::Json& value) {
  if (value) into = value.flag();
}
// A negative port is off.
void merge_port(uint16_t& into, const wire::Json& value) {
  into = value.encoded().starts_with('-') ? uint16_t{0} : value.number(into);
}

void merge_registry_options(discovery::Options& options, const wire::Json& root) {
  merge_value(options.datacenter, root["datacenter"]);
  merge_value(options.primary_datacenter, root["primary_datacenter"]);
  merge_port(options.mesh.first_sidecar_port, root["ports"]["sidecar_min_port"]);
  merge_port(options.mesh.last_sidecar_port, root["ports"]["sidecar_max_port"]);
  merge_value(options.min_session_ttl, root["session_ttl_min"]);
  const wire::Json dns = root["dns_config"];
  merge_value(options.dns.domain, root["domain"]);
  merge_value(options.dns.alt_domain, root["alt_domain"]);
  options.dns.udp_answer_limit = dns["udp_answer_limit"].number(options.dns.udp_answer_limit);
  options.dns.a_record_limit = dns["a_record_limit"].number(options.dns.a_record_limit);
  if (const wire::Json ttl = dns["soa"]["min_ttl"]) options.dns.negative_ttl = seconds(ttl.number<uint32_t>());
  merge_value(options.dns.node_ttl, dns["node_ttl"]);
  merge_value(options.dns.only_passing, dns["only_passing"]);
  merge_value(options.dns.enable_truncate, dns["enable_truncate"]);
  for (const auto& [name, ttl] : dns["service_ttl"].fields())
    options.dns.service_ttl[std::string(name)] = ttl.duration();
}

void merge_addresses(AgentSettings& settings, const wire::Json& root) {
  merge_value(settings.bind_addr, root["bind_addr"]);
  merge_value(settings.serf_addr, root["serf_lan"]);
  merge_value(settings.advertise_addr, root["advertise_addr"]);
  merge_value(settings.client_addr, root["client_addr"]);
  merge_value(settings.http_addr, root["addresses"]["http"]);
  merge_value(settings.dns_addr, root["addresses"]["dns"]);
  merge_port(settings.http_port, root["ports"]["http"]);
  merge_port(settings.dns_port, root["ports"]["dns"]);
  merge_port(settings.serf_port, root["ports"]["serf_lan"]);
  merge_port(settings.server_port, root["ports"]["server"]);
  for (const std::string_view key : {"retry_join", "start_join"}) {
    for (const std::string& address : root[key].texts()) settings.join.push_back({address, settings.where(key)});
  }
  merge_value(settings.wan_addr, root["serf_wan"]);
  merge_value(settings.wan_advertise_addr, root["advertise_addr_wan"]);
  merge_port(settings.wan_port, root["ports"]["serf_wan"]);
  for (const std::string_view key : {"retry_join_wan", "start_join_wan"}) {
    for (const std::string& address : root[key].texts()) settings.wan_join.push_back({address, settings.where(key)});
  }
}

// Settings have at most three parts: tls.https.cert_file.
void note_places(AgentSettings& settings, const Document& document, const Value& value, const std::string& parent) {
  const std::string path = parent + plain_key(value.name);
  if (path.size() > 64 || std::ranges::count(path, '.') > 2 || value.is_null()) return;
  settings.places[path] = document.place(value);
  if (value.kind != Value::Kind::Object) return;
  for (const Value& field : value.children) note_places(settings, document, field, path + '.');
}

Result<> refuse_security_keys(const AgentSettings& settings, std::string_view json) {
  const wire::JsonDocument document(json);
  const std::set<std::string> refused = keys_in_use(document.root(), kAgentSecurityKeys);
  for (const std::string& key : refused) {
    const std::string_view remedy = key.starts_with("auto_config")
                                        ? "use auto_encrypt, or a certificate for each agent"
                                        : "remove the setting, and restrict the ports to trusted hosts";
    TRY(settings.refusals.note(
        fail(Code::Invalid,
             fmt::format("{} is a security setting that Witan does not support: {}", settings.where(key), remedy))));
  }
  return {};
}

// The other contents of these blocks have no effect, so nothing in them is an error.
void merge_partly_used_blocks(AgentSettings& settings, std::string_view json) {
  const wire::JsonDocument document(json);
  const wire::Json root = document.root();
  merge_serving_keys(settings, root);
  merge_value(settings.ui, root["ui"]);
  merge_value(settings.ui, root["ui_config"]["enabled"]);
  for (const auto& [name, value] : root["ui_config"].fields()) {
    settings.without_effect.erase("ui_config");
    settings.without_effect.insert(fmt::format("ui_config.{:.64}", name));
  }
  const Duration leaf_ttl = root["connect"]["ca_config"]["leaf_cert_ttl"].duration();
  if (mesh::Lifetimes{.leaf = leaf_ttl}.check()) settings.options.mesh.leaf_ttl = leaf_ttl;
}

Result<> merge_agent_json(AgentSettings& settings, std::string_view json) {
  const wire::JsonDocument document(json, wire::JsonDocument::UnknownFields::Refuse);
  const wire::Json root = document.root();
  keys_in_use(root, kAgentSecurityKeys);  // makes the keys known, because they may be present and false
  settings.without_effect.merge(keys_in_use(root, kAgentKeysWithoutEffect));
  merge_value(settings.node_name, root["node_name"]);
  merge_value(settings.data_dir, root["data_dir"]);
  merge_value(settings.pid_file, root["pid_file"]);
  merge_value(settings.log_level, root["log_level"]);
  merge_value(settings.log_json, root["log_json"]);
  merge_value(settings.server, root["server"]);
  merge_value(settings.bootstrap, root["bootstrap"]);
  settings.bootstrap_expect = root["bootstrap_expect"].number(settings.bootstrap_expect);
  merge_value(settings.encrypt, root["encrypt"]);
  merge_value(settings.script_checks, root["enable_script_checks"]);
  merge_value(settings.local_script_checks, root["enable_local_script_checks"]);
  merge_value(settings.leave_on_terminate, root["leave_on_terminate"]);
  merge_value(settings.skip_leave_on_interrupt, root["skip_leave_on_interrupt"]);
  merge_value(settings.options.mesh.signs, root["connect"]["enabled"]);
  merge_value(settings.acl_datacenter, root["acl_datacenter"]);
  merge_partly_used_blocks(settings, json);
  root.ignore({"recursors", "limits"});
  root["dns_config"].ignore({"recursor_timeout"});
  root["http_config"].ignore({"response_headers"});
  merge_value(settings.intention_policy, root["default_intention_policy"]);
  merge_addresses(settings, root);
  settings.tls.merge(root);
  merge_registry_options(settings.options, root);
  TRY(merge_acl_options(settings.options.acl, root));
  return document.check();
}

Result<> check_initial_entry(std::string_view json) {
  return discovery::validate_proxy_config(TRY(mesh::parse_config_entry(json)).config);
}

// Releases without the mesh have accepted any value, so an unusable entry is only a warning. Intentions are the
// exception, because a missing denial opens a service.
Result<> merge_config_entries(AgentSettings& settings, const Document& document, const Value& block) {
  if (block.kind != Value::Kind::Object) {
    settings.without_effect.insert("config_entries");
    return {};
  }
  for (const Value& field : block.children) {
    if (!field.has_name("bootstrap")) {
      settings.without_effect.insert(fmt::format("config_entries.{:.64}", field.name));
      continue;
    }
    for (const Value& entry : field.items()) {
      if (const Result<> usable = document.read(entry, check_initial_entry)) {
        settings.options.mesh.initial_entries.push_back(json_of(entry));
        const std::string idle = mesh::idle_in_config_entry(wire::JsonDocument(json_of(entry)).root());
        if (!idle.empty()) settings.ignored_entries.push_back(fmt::format("{}: {}", document.place(entry), idle));
      } else if (wire::JsonDocument(json_of(entry)).root()["Kind"].text() == "service-intentions") {
        return usable;
      } else {
        settings.ignored_entries.push_back(usable.error().message + "; the config entry is ignored");
      }
    }
  }
  return {};
}

// Returns a copy of `value` for each of its innermost fields, with only that field.
std::vector<Value> single_fields_of(const Value& value) {
  if (value.kind != Value::Kind::Object || value.children.empty()) return {value};
  std::vector<Value> copies;
  for (const Value& child : value.children) {
    for (Value& single : single_fields_of(child)) {
      copies.push_back({.kind = value.kind, .line = child.line, .name = value.name, .children = {std::move(single)}});
    }
  }
  return copies;
}

Result<> merge_agent_entry(AgentSettings& settings, const Document& document, const Value& entry) {
  if (TRY(read_definition_entry(document, entry, settings.definitions))) return {};
  if (entry.has_name("configentries")) {
    for (const Value& block : entry.items()) TRY(merge_config_entries(settings, document, block));
    return {};
  }
  if (is_replaced(settings, entry)) {
    settings.without_effect.insert(entry.name);
    return {};
  }
  Value object{.kind = Value::Kind::Object, .line = entry.line, .children = {entry}};
  note_places(settings, document, object.children.front(), "");
  TRY(refuse_security_keys(settings, json_of(object)));
  // A block reports only its first error.
  for (const Value& part : settings.refusals.collects() ? single_fields_of(object) : std::vector{object}) {
    TRY(settings.refusals.note(
        document.read(part, [&](std::string_view json) { return merge_agent_json(settings, json); })));
  }
  return {};
}

}  // namespace

std::string AgentSettings::where(std::string_view key) const {
  const auto at = places.find(plain_key(key));
  return at == places.end() ? std::string(key) : fmt::format("{}: {}", at->second, key);
}

Result<> merge_agent_document(AgentSettings& settings, const Document& document) {
  for (const Value& entry : document.entries())
    TRY(settings.refusals.note(merge_agent_entry(settings, document, entry)));
  return {};
}

}  // namespace witan::config
