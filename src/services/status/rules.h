// The rules of the table in conditions.cc. Each returns the cases of the condition that has its name. No I/O.
#pragma once

#include <cstdint>
#include <string_view>

#include "services/status/condition.h"
#include "services/status/links.h"

namespace witan::health {

// One case without values for each member that has answered, and for which `holds` is true.
Cases members_where(const ClusterStatus& cluster, const auto& holds) {
  Cases cases;
  for (const MemberStatus& member : cluster.members) {
    if (member.answers() && holds(member)) cases.push_back({{name_of(member)}, {}});
  }
  return cases;
}

template <bool MemberStatus::* kFlag>
Cases members_with(const ClusterStatus& cluster) {
  return members_where(cluster, [](const MemberStatus& member) { return member.*kFlag; });
}

// True if data up to the memory quota leaves half of `limit` for everything else. A quota of 0 is no limit.
constexpr bool fits_into(int64_t quota, int64_t limit) { return quota > 0 && quota <= limit / 2; }

namespace rules {

// ---- problem_rules.cc: members, quorum and links
Cases foreign_member(const ClusterStatus& cluster);
Cases member_silent(const ClusterStatus& cluster);
Cases directory_lost(const ClusterStatus& cluster);
Cases disk_hangs(const ClusterStatus& cluster);
Cases member_stalled(const ClusterStatus& cluster);
Cases follower_stalled(const ClusterStatus& cluster);
Cases no_leader(const ClusterStatus& cluster);
Cases reads_refused(const ClusterStatus& cluster);
Cases client_port_unreachable(const ClusterStatus& cluster);
Cases client_ports_unchecked(const ClusterStatus& cluster);
Cases wrong_clock(const ClusterStatus& cluster);
Cases datacenter_contradicted(const ClusterStatus& cluster);
Cases alarm_nospace(const ClusterStatus& cluster);
Cases alarm_corrupt(const ClusterStatus& cluster);
Cases writes_held(const ClusterStatus& cluster);
Cases member_error(const ClusterStatus& cluster);
Cases two_clusters(const ClusterStatus& cluster);
Cases link_broken(const ClusterStatus& cluster);
Cases last_copy(const ClusterStatus& cluster);
Cases writes_stalled(const ClusterStatus& cluster);
Cases quorum_lost(const ClusterStatus& cluster);
Cases no_endpoint(const ClusterStatus& cluster);
Cases voters_unknown(const ClusterStatus& cluster);
Cases server_refuses(const ClusterStatus& cluster);
Cases seed_has_other_key(const ClusterStatus& cluster);
Cases metrics_missing(const ClusterStatus& cluster);

// ---- trust_rules.cc: certificates and the cluster file
Cases certificate_expired(const ClusterStatus& cluster);
Cases certificate_expires(const ClusterStatus& cluster);
Cases foreign_certificate(const ClusterStatus& cluster);
Cases tls_fails(const ClusterStatus& cluster);
Cases rotation_unfinished(const ClusterStatus& cluster);
Cases mesh_signer_expires(const ClusterStatus& cluster);

// ---- risk_rules.cc: resources, settings, backups, datacenters and other processes
Cases even_voters(const ClusterStatus& cluster);
Cases zone_has_majority(const ClusterStatus& cluster);
Cases missing_at_seeds(const ClusterStatus& cluster);
Cases slow_disk(const ClusterStatus& cluster);
Cases disk_nearly_full(const ClusterStatus& cluster);
Cases inodes_nearly_exhausted(const ClusterStatus& cluster);
Cases files_nearly_exhausted(const ClusterStatus& cluster);
Cases quota_nearly_full(const ClusterStatus& cluster);
Cases prefix_nearly_full(const ClusterStatus& cluster);
Cases memory_limit(const ClusterStatus& cluster);
Cases timestamps_ahead(const ClusterStatus& cluster);
Cases access_trial(const ClusterStatus& cluster);
Cases peer_port_unprotected(const ClusterStatus& cluster);
Cases settings_differ(const ClusterStatus& cluster);
Cases datacenter_unreachable(const ClusterStatus& cluster);
Cases replication_fails(const ClusterStatus& cluster);
Cases primaries_differ(const ClusterStatus& cluster);
Cases backup_old(const ClusterStatus& cluster);
Cases no_backup(const ClusterStatus& cluster);
// One case with the value `count` if a member reports MemberStatus::counts[what] above 0.
Cases counted(const ClusterStatus& cluster, std::string_view what);

}  // namespace rules
}  // namespace witan::health
