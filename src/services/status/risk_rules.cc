#include <algorithm>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "services/status/rules.h"

namespace witan::health::rules {
namespace {

using Values = std::map<std::string_view, std::string>;

// One case for each member for which `values_of` returns values.
Cases members_with_values(const ClusterStatus& cluster, auto values_of) {
  Cases cases;
  for (const MemberStatus& member : cluster.members) {
    const std::optional<Values> values = member.answers() ? values_of(member) : std::nullopt;
    if (values) cases.push_back({{name_of(member)}, *values});
  }
  return cases;
}

std::optional<Values> values_if(bool holds, Values values) {
  return holds ? std::optional(std::move(values)) : std::nullopt;
}

std::string mib_text(int64_t bytes) { return std::to_string(bytes >> 20); }

}  // namespace

// ---- The voters

// A member that judges itself has no list of members, but a count.
Cases even_voters(const ClusterStatus& cluster) {
  const MemberStatus* const source = cluster.newest_where([](const MemberStatus& one) { return one.voters > 0; });
  const int64_t voters = source != nullptr ? source->voters : cluster.voters();
  if (voters == 0 || voters % 2 != 0) return {};
  return {{{}, {{"count", std::to_string(voters)}, {"fewer", std::to_string(voters - 1)}}}};
}

// A cluster in a single zone is not meant to survive the loss of a zone.
Cases zone_has_majority(const ClusterStatus& cluster) {
  std::map<std::string, int> voters;  // by zone
  for (const MemberStatus& member : cluster.members) voters[cluster.zone_of(member)] += member.votes() ? 1 : 0;
  voters.erase("");
  Cases cases;
  for (const auto& [zone, count] : voters) {
    if (voters.size() < 2 || cluster.voters() - count >= cluster.quorum()) continue;
    cases.push_back(
        {{}, {{"zone", zone}, {"count", std::to_string(count)}, {"all", std::to_string(cluster.voters())}}});
  }
  return cases;
}

Cases missing_at_seeds(const ClusterStatus& cluster) {
  Cases cases = members_where(cluster, [](const MemberStatus& one) { return one.votes() && one.missing_at_seeds; });
  return std::ssize(cases) < cluster.quorum() ? Cases() : cases;
}

// ---- Resources

Cases slow_disk(const ClusterStatus& cluster) {
  constexpr double kSlowSyncsTolerated = 0.5;  // a few slow writes happen on every shared disk
  return members_with_values(cluster, [](const MemberStatus& member) {
    return values_if(member.slow_syncs > kSlowSyncsTolerated,
                     {{"percent", fmt::format("{:.0f}", 100 * member.slow_syncs)}});
  });
}

// A member writes its next snapshot beside the last one, and needs a few segments of its log. Other programs may fill
// the disk too, so the last tenth of a disk also counts, unless that tenth lasts long.
Cases disk_nearly_full(const ClusterStatus& cluster) {
  static constexpr int64_t kRoomForLog = int64_t{256} << 20;
  static constexpr int64_t kLongLasting = int64_t{8} << 30;
  return members_with_values(cluster, [](const MemberStatus& member) -> std::optional<Values> {
    if (!member.disk_free) return std::nullopt;
    const bool lacks_room_for_two_snapshots = (*member.disk_free - kRoomForLog) / 2 < member.in_use;
    const bool is_in_last_tenth = *member.disk_free < std::min(member.disk_size / 10, kLongLasting);
    return values_if(lacks_room_for_two_snapshots || is_in_last_tenth, {{"free", mib_text(*member.disk_free)}});
  });
}

Cases inodes_nearly_exhausted(const ClusterStatus& cluster) {
  static constexpr int64_t kLeastInodes = 100;  // a member has a few dozen files
  return members_with_values(cluster, [](const MemberStatus& member) {
    const int64_t free = member.free_inodes.value_or(kLeastInodes);
    return values_if(free < kLeastInodes, {{"free", std::to_string(free)}});
  });
}

// From 75 % on, a member may refuse clients.
Cases files_nearly_exhausted(const ClusterStatus& cluster) {
  return members_with_values(cluster, [](const MemberStatus& member) {
    return values_if(member.max_files > 0 && 10 * member.open_files > 7 * member.max_files,
                     {{"open", std::to_string(member.open_files)}, {"limit", std::to_string(member.max_files)}});
  });
}

// The history does not count, because a member compacts it to make room. The leader's quota applies, so the smaller
// quota of a follower would stop the writes only after an election.
Cases quota_nearly_full(const ClusterStatus& cluster) {
  return members_where(cluster, [](const MemberStatus& member) {
    if (!member.history_bytes) return false;
    const auto is_tight = [data = member.in_use - *member.history_bytes](int64_t quota) {
      return quota > 0 && data > quota / 5 * 4;
    };
    return is_tight(member.quota) || is_tight(member.own_quota);
  });
}

// A refused write leaves the usage of a prefix below its limit, so the rule cannot wait for 100 %.
Cases prefix_nearly_full(const ClusterStatus& cluster) {
  constexpr int64_t kFullPercent = 90;
  const MemberStatus* const source = cluster.newest_where([](const auto& one) { return !one.prefixes.empty(); });
  if (source == nullptr) return {};
  Cases cases;
  for (const PrefixUsage& usage : source->prefixes) {
    if (100 * usage.used < kFullPercent * usage.limit) continue;
    cases.push_back({{},
                     {{"prefix", usage.prefix},
                      {"state", usage.used < usage.limit ? "nearly full" : "full"},
                      {"used", std::to_string(usage.used)},
                      {"resource", usage.resource},
                      {"limit", std::to_string(usage.limit)}}});
  }
  return cases;
}

Cases memory_limit(const ClusterStatus& cluster) {
  return members_with_values(cluster, [](const MemberStatus& member) {
    const int64_t limit = member.process_memory_limit.value_or(0);
    return values_if(member.process_memory_limit && !fits_into(member.quota, limit),
                     {{"limit", mib_text(limit)}, {"half", mib_text(limit / 2)}});
  });
}

// Stamps lose their lead within twice its length, so a lead below a minute has ended before anybody could act.
Cases timestamps_ahead(const ClusterStatus& cluster) {
  constexpr int64_t kTolerance_s = 60;
  const MemberStatus* const leader = cluster.leader();
  if (leader == nullptr || leader->stamps_ahead_s <= kTolerance_s) return {};
  return {{{}, {{"seconds", std::to_string(leader->stamps_ahead_s)}}}};
}

// ---- Settings

Cases access_trial(const ClusterStatus& cluster) { return cluster.is_on_trial() ? Cases(1) : Cases(); }

Cases peer_port_unprotected(const ClusterStatus& cluster) {
  std::vector<std::string> ports;
  for (const MemberStatus& member : cluster.members) {
    if (member.unprotected_peer_port.empty()) continue;
    ports.push_back(fmt::format("{} ({})", name_of(member), member.unprotected_peer_port));
  }
  if (ports.empty()) return {};
  return {{{}, {{"ports", fmt::format("{}", fmt::join(ports, ", "))}}}};
}

// A member of an earlier release reports no settings, and so differs from none.
Cases settings_differ(const ClusterStatus& cluster) {
  std::map<std::string, std::map<std::string, std::vector<std::string>>> members;  // by setting, then by value
  for (const MemberStatus* member : answering_members(cluster)) {
    for (const auto& [setting, value] : member->settings) members[setting][value].push_back(name_of(*member));
  }
  Cases cases;
  for (const auto& [setting, by_value] : members) {
    if (by_value.size() < 2) continue;
    std::vector<std::string> groups;
    for (const auto& [value, names] : by_value)
      groups.push_back(fmt::format("{} at {}", value, fmt::join(names, ", ")));
    std::vector<std::string> all;
    for (const auto& [value, names] : by_value) all.insert(all.end(), names.begin(), names.end());
    cases.push_back({all, {{"setting", setting}, {"values", fmt::format("{}", fmt::join(groups, " and "))}}});
  }
  return cases;
}

// ---- Datacenters

Cases datacenter_unreachable(const ClusterStatus& cluster) {
  Cases cases;
  for (const MemberStatus* member : answering_members(cluster)) {
    for (const std::string& name : member->unreached_datacenters)
      cases.push_back({{name_of(*member)}, {{"datacenter", name}}});
  }
  return cases;
}

Cases replication_fails(const ClusterStatus& cluster) {
  const MemberStatus* const leader = cluster.leader();
  if (leader == nullptr || !leader->replication_fails) return {};
  return {{{name_of(*leader)}, {}}};
}

Cases primaries_differ(const ClusterStatus& cluster) {
  std::set<std::string> datacenters;
  for (const MemberStatus& member : cluster.members)
    datacenters.insert(member.datacenters_with_other_primary.begin(), member.datacenters_with_other_primary.end());
  Cases cases;
  for (const std::string& name : datacenters) cases.push_back({{}, {{"datacenter", name}}});
  return cases;
}

// ---- Backups and other processes

// The highest age counts, so that one member with a wrong clock cannot hide an old backup. A member without a leader is
// left out, because it receives no notes of new backups.
Cases backup_old(const ClusterStatus& cluster) {
  constexpr int64_t kHour_s = 3600;
  constexpr int64_t kOldest_s = 25 * kHour_s;  // a daily job may be an hour late
  int64_t age_s = 0;
  for (const MemberStatus* member : answering_members(cluster)) {
    if (member->leader != kNoMember) age_s = std::max(age_s, member->backup_age_s.value_or(0));
  }
  if (age_s <= kOldest_s) return {};
  return {{{}, {{"hours", std::to_string(age_s / kHour_s)}}}};
}

Cases no_backup(const ClusterStatus& cluster) { return cluster.backup_known().value_or(true) ? Cases() : Cases(1); }

// A member without a leader is left out, because its data may be old.
Cases counted(const ClusterStatus& cluster, std::string_view what) {
  int64_t most = 0;
  for (const MemberStatus* member : answering_members(cluster)) {
    const auto found = member->counts.find(what);
    if (found != member->counts.end() && member->leader != kNoMember) most = std::max(most, found->second);
  }
  if (most == 0) return {};
  return {{{}, {{"count", std::to_string(most)}}}};
}

}  // namespace witan::health::rules
