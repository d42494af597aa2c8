#include "program/main/help_groups.h"

#include <algorithm>

namespace witan::server {
namespace {

constexpr HelpGroup kSettingGroups[] = {
    {"General", "help config name data-dir log-*"},
    {"Cluster file",
     "cluster cluster-bind cluster-advertise cluster-tls cert-hosts cert-lifetime may-found members-file"},
    {"Restore and recovery",
     "restore-* recover hold-writes end-sessions bump-revision ignore-successor clear-copy-mark"},
    {"Spares and the leader", "spare replace-after zone leader-priority slow-leader-handover heartbeat-ms election-ms"},
    {"Memory, history and threads", "memory-quota client-memory auto-compaction history-bytes snapshot-* api-threads"},
    {"Monitoring", "metrics-listen console console-hosts slow-request audit-log"},
    {"Logins and limits of users", "auth-* bcrypt-cost user-* reset-root-password-file"},
    {"Upgrades", "max-feature-level written-by"},
    {"Clients of etcd", "etcd-* max-request-bytes max-txn-ops progress-interval"},
    {"Clients of ZooKeeper", "zookeeper-*"},
    {"Clients of Consul", "consul-* token-persistence curator-prefixes endpoint-prefixes ca-key-file"},
    {"DNS", "dns-*"},
    {"Linked datacenters", "federate link-ca-file primary-datacenter replication-token*"},
    {"TLS with your own certificates",
     "cert-file key-file trusted-ca-file client-cert-auth client-crl-file allow-plain-clients plain-ports"},
    {"Members without a cluster file", "initial-* join cluster-key-file insecure-* peer-*"},
};

bool matches_help_pattern(std::string_view name, std::string_view pattern) {
  return pattern.ends_with('*') ? name.starts_with(pattern.substr(0, pattern.size() - 1)) : name == pattern;
}

}  // namespace

std::span<const HelpGroup> groups_of_settings() { return kSettingGroups; }

HelpPlace place_in_groups(std::span<const HelpGroup> groups, std::string_view name) {
  for (size_t group = 0; group < groups.size(); ++group) {
    const std::string_view names = groups[group].names;
    for (size_t begin = 0; begin < names.size();) {
      const size_t end = std::min(names.find(' ', begin), names.size());
      if (matches_help_pattern(name, names.substr(begin, end - begin))) return {.group = group, .position = begin};
      begin = end + 1;
    }
  }
  return {.group = groups.size()};
}

}  // namespace witan::server
