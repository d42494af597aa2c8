#include "program/settings/shared_settings.h"

#include <algorithm>
#include <optional>
#include <set>
#include <string>
#include <string_view>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "foundation/base/crc32c.h"
#include "foundation/wire/json.h"

namespace witan::config {
namespace {

// They name this machine, concern only its first start or its own load, or are checked when members connect.
constexpr std::string_view kOwnSettings[] = {"name",
                                             "data-dir",
                                             "log-level",
                                             "log-format",
                                             "cluster",
                                             "cluster-bind",
                                             "cluster-advertise",
                                             "cert-hosts",
                                             "cert-lifetime",
                                             "may-found",
                                             "end-sessions",
                                             "bump-revision",
                                             "restore-from",
                                             "restore-to",
                                             "restore-old-credentials",
                                             "restore-history",
                                             "restore-key-file",
                                             "restore-log-dir",
                                             "restore-founders",
                                             "recover",
                                             "hold-writes",
                                             "ignore-successor",
                                             "clear-copy-mark",
                                             "spare",
                                             "replace-after",
                                             "zone",
                                             "leader-priority",
                                             "slow-leader-handover",
                                             "client-memory",
                                             "snapshot-entries",
                                             "snapshot-bytes",
                                             "api-threads",
                                             "metrics-listen",
                                             "console",
                                             "console-hosts",
                                             "slow-request",
                                             "bcrypt-cost",
                                             "reset-root-password-file",
                                             "written-by",
                                             "etcd-listen",
                                             "etcd-advertise",
                                             "etcd-gateway",
                                             "progress-interval",
                                             "zookeeper-listen",
                                             "zookeeper-advertise",
                                             "zookeeper-max-connections",
                                             "zookeeper-container-check-ms",
                                             "zookeeper-read-only",
                                             "zookeeper-4lw",
                                             "zookeeper-admin-listen",
                                             "consul-listen",
                                             "consul-definitions",
                                             "token-persistence",
                                             "dns-listen",
                                             "dns-alt-domain",
                                             "dns-node-ttl",
                                             "dns-service-ttl",
                                             "dns-negative-ttl",
                                             "dns-only-passing",
                                             "dns-enable-truncate",
                                             "dns-udp-answer-limit",
                                             "dns-a-record-limit",
                                             "dns-recursors",
                                             "dns-token",
                                             "dns-token-file",
                                             "consul-default-token",
                                             "consul-default-token-file",
                                             "replication-token-file",
                                             "insecure-clients",
                                             "user-request-rate",
                                             "user-watchers",
                                             "cert-file",
                                             "key-file",
                                             "trusted-ca-file",
                                             "client-cert-auth",
                                             "allow-plain-clients",
                                             "plain-ports",
                                             "cluster-tls",
                                             "initial-cluster",
                                             "initial-cluster-state",
                                             "initial-cluster-token",
                                             "join",
                                             "cluster-key-file",
                                             "insecure-peers",
                                             "peer-listen",
                                             "peer-advertise",
                                             "peer-cert-file",
                                             "peer-key-file",
                                             "peer-trusted-ca-file",
                                             "peer-cert-allowed-cn",
                                             "peer-tls-mode",
                                             "link-ca-file"};

// Nothing: the setting has no effect on this member, or leaves the stored value as it is.
using SharedValue = std::optional<std::string>;

SharedValue shown(const auto& value) { return fmt::format("{}", value); }
SharedValue shown(Duration span) { return wire::duration_text(span); }
// For secrets and paths. The metrics need no user.
SharedValue presence(bool is_set) { return is_set ? "set" : "unset"; }
SharedValue checksum(const auto& texts) {
  return fmt::format("the value {:08x}", crc32c(fmt::format("{}", fmt::join(texts, ","))));
}
SharedValue checksum_if_set(const std::optional<registry::Texts>& texts) {
  return texts ? checksum(*texts) : std::nullopt;
}

SharedValue with_zookeeper(const Config& config, SharedValue value) {
  return config.zookeeper.listen ? std::move(value) : std::nullopt;
}
SharedValue with_registry(const Config& config, SharedValue value) {
  return config.consul.listen || config.consul.dns_listen ? std::move(value) : std::nullopt;
}

// The members may reach a datacenter at different addresses.
SharedValue linked_datacenters(const Config& config) {
  std::set<std::string> names;
  for (const FederationConfig::Endpoint& one : config.federation.endpoints) names.insert(one.datacenter);
  return with_registry(config, names.empty() ? "unset" : SharedValue(fmt::format("{}", fmt::join(names, ","))));
}

SharedValue default_policy(const Config& config) {
  const std::optional<bool>& allows = config.consul.options.acl.default_allow;
  return allows ? SharedValue(*allows ? "allow" : "deny") : std::nullopt;
}

// The values come from the Config, so that the flags and files of etcd, ZooKeeper and Consul count too.
struct SharedSetting {
  std::string_view name;
  SharedValue (*value)(const Config&);
};

constexpr SharedSetting kSharedSettings[] = {
    {"heartbeat-ms", [](const Config& c) { return shown(c.heartbeat); }},
    {"election-ms", [](const Config& c) { return shown(c.election); }},
    // The leader's values count for the whole cluster.
    {"memory-quota", [](const Config& c) { return c.memory_quota ? shown(*c.memory_quota) : "unset"; }},
    {"auto-compaction", [](const Config& c) { return shown(c.auto_compaction); }},
    {"history-bytes", [](const Config& c) { return shown(c.history_bytes); }},
    // The default differs between releases.
    {"max-feature-level",
     [](const Config& c) { return c.max_feature_level < store::kFeatureLevel ? shown(c.max_feature_level) : "unset"; }},
    // With a file, server::MembersFile reports the list.
    {"members-file", [](const Config& c) { return c.cluster.members_file.empty() ? presence(false) : std::nullopt; }},
    // A client would work at one member, and fail at the next.
    {"max-request-bytes", [](const Config& c) { return shown(c.max_request_bytes); }},
    {"max-txn-ops", [](const Config& c) { return shown(c.etcd.max_txn_operations); }},
    {"auth-token", [](const Config& c) { return shown(c.access.jwt ? "jwt" : "simple"); }},
    {"auth-token-ttl", [](const Config& c) { return shown(c.access.token_ttl); }},
    {"user-leases", [](const Config& c) { return shown(c.access.limits.leases); }},
    {"user-sessions", [](const Config& c) { return shown(c.access.limits.sessions); }},
    // One member without these would be a way around them.
    {"audit-log", [](const Config& c) { return presence(!c.access.audit_file.empty()); }},
    {"client-crl-file", [](const Config& c) { return presence(!c.tls.clients.files.revocations.empty()); }},
    {"peer-crl-file", [](const Config& c) { return presence(!c.tls.peers.files.revocations.empty()); }},

    {"zookeeper-root", [](const Config& c) { return with_zookeeper(c, checksum(std::set{c.zookeeper.root})); }},
    {"zookeeper-tick-ms", [](const Config& c) { return with_zookeeper(c, shown(c.zookeeper.tick)); }},
    {"zookeeper-min-session-ms", [](const Config& c) { return with_zookeeper(c, shown(c.zookeeper.min_session)); }},
    {"zookeeper-max-session-ms", [](const Config& c) { return with_zookeeper(c, shown(c.zookeeper.max_session)); }},
    {"zookeeper-max-packet", [](const Config& c) { return with_zookeeper(c, shown(c.zookeeper.max_packet)); }},
    {"zookeeper-reconfig", [](const Config& c) { return with_zookeeper(c, shown(c.zookeeper.reconfig)); }},
    {"zookeeper-enforce-quota", [](const Config& c) { return shown(c.zookeeper.enforce_quota); }},
    {"zookeeper-super-digest",
     [](const Config& c) { return with_zookeeper(c, presence(!c.zookeeper.super_digest.empty())); }},
    {"zookeeper-sasl-users",
     [](const Config& c) { return with_zookeeper(c, presence(c.zookeeper.sasl_users.has_value())); }},
    {"zookeeper-sasl-super", [](const Config& c) { return with_zookeeper(c, checksum(c.zookeeper.sasl_super)); }},

    {"consul-datacenter", [](const Config& c) { return with_registry(c, c.consul.options.datacenter); }},
    {"primary-datacenter",
     [](const Config& c) {
       return with_registry(c, c.consul.options.is_secondary() ? c.consul.options.primary() : "unset");
     }},
    {"federate", linked_datacenters},
    {"replication-token",
     [](const Config& c) {
       return c.consul.options.is_secondary() ? presence(!c.consul.options.acl.replication_token.empty())
                                              : std::nullopt;
     }},
    {"ca-key-file", [](const Config& c) { return with_registry(c, presence(!c.federation.ca_key_file.empty())); }},
    {"dns-domain",
     [](const Config& c) { return c.consul.dns_listen ? shown(c.consul.options.dns.domain) : std::nullopt; }},
    {"consul-min-session-ttl",
     [](const Config& c) { return with_registry(c, shown(c.consul.options.min_session_ttl)); }},
    // Each start of a member stores its value for all.
    {"consul-default-policy", default_policy},
    {"consul-root",
     [](const Config& c) {
       return c.consul.options.kv_root ? checksum(std::set{*c.consul.options.kv_root}) : std::nullopt;
     }},
    {"curator-prefixes", [](const Config& c) { return checksum_if_set(c.consul.options.curator_prefixes); }},
    {"endpoint-prefixes", [](const Config& c) { return checksum_if_set(c.consul.options.endpoint_prefixes); }},
};

}  // namespace

std::optional<Scope> scope_of(std::string_view setting) {
  if (std::ranges::count(kSharedSettings, setting, &SharedSetting::name) > 0) return Scope::Cluster;
  return std::ranges::count(kOwnSettings, setting) > 0 ? std::optional(Scope::Own) : std::nullopt;
}

env::MetricPage shared_settings_of(const Config& config) {
  env::MetricPage page;
  for (const SharedSetting& setting : kSharedSettings) {
    if (const SharedValue value = setting.value(config)) add_shared_setting(page, setting.name, *value);
  }
  return page;
}

void add_shared_setting(env::MetricPage& page, std::string_view setting, std::string_view value) {
  constexpr env::Metric kSettingMetric{"witan_setting", env::MetricKind::Gauge,
                                       "1 for each `setting` that must agree among the members, with its `value`."};
  page.add(kSettingMetric, 1, fmt::format(R"(setting="{}",value="{}")", setting, env::label_value(value)));
}

}  // namespace witan::config
