#include "program/settings/idle_settings.h"

#include <string>
#include <string_view>
#include <vector>

#include <absl/strings/str_split.h>
#include <fmt/format.h>

namespace witan::config {
namespace {

struct IdleSettings {
  const char* names;  // separated by spaces
  bool are_idle;
  std::string_view reason;
};

std::vector<IdleSettings> idle_settings_of(const Config& config) {
  const ClusterConfig& cluster = config.cluster;
  const bool has_file = cluster.file.has_value();
  const std::string& certificate = config.tls.clients.files.certificate;
  return {
      {"cert-lifetime hold-writes end-sessions bump-revision may-found ignore-successor", cluster.path.empty(),
       "without --cluster"},
      {"cert-lifetime cert-hosts", has_file && certificate != cluster.path,
       "with --cert-file, or without --cluster-tls"},
      {"hold-writes end-sessions",
       has_file && cluster.survivor.empty() && cluster.restore_from.empty() && cluster.may_found != true,
       "without --recover, --restore-from or --may-found true"},
      {"cluster-bind", has_file && cluster.file->founders == 0, "in an adopted cluster, which keeps its ports"},
      {"initial-cluster-token", has_file, "with --cluster"},
      {"initial-cluster", !config.join.empty(), "with --join"},
      {"replace-after", cluster.path.empty() && !config.spare && !config.founding, "without --spare or --cluster"},
      {"plain-ports", certificate.empty(), "without --cert-file"},
      {"auth-token-ttl", config.access.jwt.has_value(), "with --auth-token jwt, which has the option ttl"},
      {"console-hosts", !config.console, "while the console is off"},
      {"etcd-advertise etcd-gateway progress-interval", !config.etcd_listen, "while etcd's port is off"},
      {"zookeeper-advertise zookeeper-tick-ms zookeeper-min-session-ms zookeeper-max-session-ms zookeeper-super-digest "
       "zookeeper-sasl-users zookeeper-max-connections zookeeper-container-check-ms zookeeper-read-only "
       "zookeeper-reconfig zookeeper-enforce-quota zookeeper-4lw",
       !config.zookeeper.listen, "while ZooKeeper's port is off"},
      {"zookeeper-sasl-super", !config.zookeeper.sasl_users && !config.zookeeper.kerberos,
       "without --zookeeper-sasl-users"},
      {"dns-alt-domain dns-node-ttl dns-service-ttl dns-negative-ttl dns-only-passing dns-enable-truncate "
       "dns-udp-answer-limit dns-a-record-limit dns-recursors dns-token dns-token-file",
       !config.consul.dns_listen, "while the DNS port is off"},
      {"consul-definitions consul-default-token consul-default-token-file consul-min-session-ttl",
       !config.consul.listen && !config.consul.dns_listen, "while the ports for Consul and DNS are off"},
      {"replication-token replication-token-file", config.consul.options.primary_datacenter.empty(),
       "without --primary-datacenter"},
      {"guard-share guard-window guard-limit", config.client_agent && config.client_agent->guarded_services.empty(),
       "without --guard-services"},
  };
}

}  // namespace

void warn_of_idle_settings(Config& config) {
  for (const IdleSettings& row : idle_settings_of(config)) {
    if (!row.are_idle) continue;
    const std::vector<std::string> names = absl::StrSplit(row.names, ' ');
    for (const std::string& name : names) {
      if (config.given.contains(name))
        config.warnings.push_back(fmt::format("--{} has no effect {}", name, row.reason));
    }
  }
}

}  // namespace witan::config
