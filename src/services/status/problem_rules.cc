#include <algorithm>
#include <cstdlib>
#include <set>
#include <string>
#include <vector>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "services/status/rules.h"
#include "services/status/stall_errors.h"

namespace witan::health::rules {
namespace {

// A larger difference has a visible effect on leases and time stamps.
constexpr int64_t kClockTolerance_ms = 500;

bool is_stall(std::string_view error) { return error.starts_with(kThisMember) && error.contains(kNoProgress); }

// A fault of a member has several symptoms, and only the one that is nearest to the cause is reported.
enum class Symptom : uint8_t { None, DirectoryLost, DiskHangs, Stalled, StoresNothing, NoLeader, RefusesReads };

Symptom symptom_of(const ClusterStatus& cluster, const MemberStatus& member) {
  if (member.reports(kDirectoryLost)) return Symptom::DirectoryLost;
  if (member.reports(kDiskHangs)) return Symptom::DiskHangs;
  if (std::ranges::any_of(member.errors, is_stall)) return Symptom::Stalled;
  if (member.leader == kNoMember) return Symptom::NoLeader;
  if (cluster.is_stalled(member)) return Symptom::StoresNothing;
  // It is no fault that a learner rejects a linearizable read.
  const bool refuses = !member.serves() && !member.refusal.ends_with("not supported for learner");
  return refuses ? Symptom::RefusesReads : Symptom::None;
}

Cases members_showing(const ClusterStatus& cluster, Symptom symptom) {
  return members_where(cluster, [&](const MemberStatus& member) { return symptom_of(cluster, member) == symptom; });
}

// A member that waits in vain for its leader cannot know which of the two is at fault, so the case names both.
Case with_leader(Case one, const ClusterStatus& cluster, const MemberStatus& member) {
  const auto leader = std::ranges::find(cluster.members, member.leader, &MemberStatus::id);
  if (leader == cluster.members.end() || leader->id == member.id) return one;
  one.members.push_back(name_of(*leader));
  one.values["reason"] += fmt::format(" (its leader is {})", name_of(*leader));
  return one;
}

// A port that fails while the same port of another member works is a fault of its member. If all ports of an API fail,
// a firewall may keep out only the machine that asks.
Cases failed_client_ports(const ClusterStatus& cluster, bool another_works) {
  Cases cases;
  for (const MemberStatus& member : cluster.members) {
    for (const auto& [api, port] : member.client_ports) {
      const auto works = [&api](const MemberStatus& one) { return one.accepts_clients_of(api); };
      if (port.error.empty() || std::ranges::any_of(cluster.members, works) != another_works) continue;
      cases.push_back({{name_of(member)}, {{"api", api}, {"port", std::to_string(port.number)}}});
      if (another_works) cases.back().values["reason"] = port.error;
    }
  }
  return cases;
}

// All members report the same alarms, so the result is a set.
std::set<std::string> errors_where(const ClusterStatus& cluster, auto is_wanted) {
  std::set<std::string> errors;
  for (const MemberStatus& member : cluster.members) {
    if (member.answers()) std::ranges::copy_if(member.errors, std::inserter(errors, errors.end()), is_wanted);
  }
  return errors;
}

// For an error of the replicated state. A member that lags, such as a new learner, reports a state that has ended.
std::set<std::string> present_errors_where(const ClusterStatus& cluster, auto is_wanted) {
  const MemberStatus* const newest = cluster.newest_where([](const MemberStatus&) { return true; });
  const uint64_t applied = newest == nullptr ? 0 : newest->applied;  // null: no answer lists the members
  std::set<std::string> errors;
  for (const MemberStatus& member : cluster.members) {
    if (member.answers() && member.applied >= applied)
      std::ranges::copy_if(member.errors, std::inserter(errors, errors.end()), is_wanted);
  }
  return errors;
}

bool is_alarm(std::string_view error, std::string_view kind) {
  return error.starts_with(kAlarmOfMember) && error.contains(std::string(kAlarmKind).append(kind));
}

Cases alarms(const ClusterStatus& cluster, const std::set<std::string>& errors) {
  Cases cases;
  for (const std::string& error : errors) {
    const std::string id = error.substr(kAlarmOfMember.size(), error.find(kAlarmKind) - kAlarmOfMember.size());
    const auto has_id = [&id](const MemberStatus& member) { return std::to_string(member.id.value) == id; };
    const auto member = std::ranges::find_if(cluster.members, has_id);
    cases.push_back({{member == cluster.members.end() ? "member " + id : name_of(*member)}, {}});
  }
  return cases;
}

// The voters that cannot help to store a write.
std::vector<std::string> voters_out_of_service(const ClusterStatus& cluster) {
  std::vector<std::string> names;
  for (const MemberStatus& member : cluster.members) {
    if (member.votes() && (!member.answers() || cluster.is_stalled(member))) names.push_back(name_of(member));
  }
  return names;
}

// The test read does not reveal this state, because a read needs no disk.
bool stalls_stop_writes(const ClusterStatus& cluster) {
  const auto is_stalled_voter = [&](const MemberStatus& one) { return one.votes() && cluster.is_stalled(one); };
  return std::ranges::any_of(cluster.members, is_stalled_voter) && cluster.missing_voters() > 0;
}

}  // namespace

// ---- Single members

Cases foreign_member(const ClusterStatus& cluster) {
  constexpr std::string_view kWithoutFile =
      ". Members of a new cluster need the same --initial-cluster and --initial-cluster-token";
  Cases cases;
  for (const MemberStatus& member : cluster.members) {
    if (!member.other_cluster) continue;
    cases.push_back({{name_of(member)}, {{"reason", member.error + std::string(member.trust ? "" : kWithoutFile)}}});
  }
  return cases;
}

Cases member_silent(const ClusterStatus& cluster) {
  Cases cases;
  for (const MemberStatus& member : cluster.members) {
    if (!member.answers() && !member.other_cluster) cases.push_back({{name_of(member)}, {{"reason", member.error}}});
  }
  return cases;
}

Cases directory_lost(const ClusterStatus& cluster) { return members_showing(cluster, Symptom::DirectoryLost); }

Cases disk_hangs(const ClusterStatus& cluster) { return members_showing(cluster, Symptom::DiskHangs); }

Cases member_stalled(const ClusterStatus& cluster) {
  Cases cases;
  for (const MemberStatus& member : cluster.members) {
    if (!member.answers() || symptom_of(cluster, member) != Symptom::Stalled) continue;
    const std::string& error = *std::ranges::find_if(member.errors, is_stall);
    const std::string reason = error.substr(error.find(kNoProgress) + kNoProgress.size());
    const auto* const text = std::ranges::find(node::kStallTexts, reason, &node::StallText::reason);
    const std::string_view cause = text == node::kStallTexts.end() ? "unknown" : text->label;
    const Case one{{name_of(member)}, {{"reason", reason}, {"cause", std::string(cause)}}};
    const auto waits_for = [text](node::Stall stall) { return text == &node::text_of(stall); };
    const bool waits_for_leader =
        waits_for(node::Stall::NoForwarding) || waits_for(node::Stall::NoEntries) || waits_for(node::Stall::Lagging);
    cases.push_back(waits_for_leader ? with_leader(one, cluster, member) : one);
  }
  return cases;
}

// The leader alone has no report of its follower, and then knows no better symptom.
Cases follower_stalled(const ClusterStatus& cluster) {
  const MemberStatus* const leader = cluster.leader();
  if (leader == nullptr) return {};
  Cases cases;
  for (const MemberId id : leader->stalled_followers) {
    const auto follower = std::ranges::find(cluster.members, id, &MemberStatus::id);
    const bool is_listed = follower != cluster.members.end();
    if (is_listed && (!follower->answers() || symptom_of(cluster, *follower) != Symptom::StoresNothing)) continue;
    cases.push_back({{is_listed ? name_of(*follower) : hex_id(id.value), name_of(*leader)},
                     {{"member", hex_id(id.value)}, {"leader", name_of(*leader)}}});
  }
  return cases;
}

// If the others have a leader, the fault may be on the side of that leader.
Cases no_leader(const ClusterStatus& cluster) {
  const MemberStatus* const leader = cluster.leader();
  Cases cases = members_showing(cluster, Symptom::NoLeader);
  for (Case& one : cases) {
    if (leader != nullptr) one.members.push_back(name_of(*leader));
  }
  return cases;
}

Cases client_port_unreachable(const ClusterStatus& cluster) { return failed_client_ports(cluster, true); }

Cases client_ports_unchecked(const ClusterStatus& cluster) { return failed_client_ports(cluster, false); }

Cases reads_refused(const ClusterStatus& cluster) {
  Cases cases;
  for (const MemberStatus& member : cluster.members) {
    if (member.answers() && symptom_of(cluster, member) == Symptom::RefusesReads)
      cases.push_back(with_leader({{name_of(member)}, {{"reason", member.refusal}}}, cluster, member));
  }
  return cases;
}

Cases wrong_clock(const ClusterStatus& cluster) {
  Cases cases;
  for (const MemberStatus& member : cluster.members) {
    const int64_t ahead_ms = member.answers() ? cluster.clock_ms(member).value_or(0) : 0;
    if (std::abs(ahead_ms) > kClockTolerance_ms) cases.push_back({{name_of(member)}, {{"time", clock_text(ahead_ms)}}});
  }
  return cases;
}

Cases datacenter_contradicted(const ClusterStatus& cluster) {
  Cases cases;
  for (const MemberStatus* member : answering_members(cluster)) {
    if (!member->contradicted_datacenter.empty())
      cases.push_back({{name_of(*member)}, {{"datacenter", member->contradicted_datacenter}}});
  }
  return cases;
}

// ---- Errors that stop writes

Cases alarm_nospace(const ClusterStatus& cluster) {
  return alarms(cluster, present_errors_where(cluster, [](const auto& one) { return is_alarm(one, "NOSPACE"); }));
}

// Any member counts, because a corrupt member may have stopped to apply entries.
Cases alarm_corrupt(const ClusterStatus& cluster) {
  return alarms(cluster, errors_where(cluster, [](const auto& one) { return is_alarm(one, "CORRUPT"); }));
}

// Each member counts the time from its own start, so the leader's time decides.
Cases writes_held(const ClusterStatus& cluster) {
  const auto errors = present_errors_where(cluster, [](const std::string& one) { return one.contains(kWritesHeld); });
  if (errors.empty()) return {};
  const MemberStatus* const leader = cluster.leader();
  const int64_t left_s = leader == nullptr ? 0 : leader->hold_left_s;
  return {{{}, {{"error", *errors.begin()}, {"end", left_s > 0 ? fmt::format("in {} s", left_s) : "by itself"}}}};
}

Cases member_error(const ClusterStatus& cluster) {
  const auto has_no_own_rule = [](const std::string& error) {
    return error != "etcdserver: no leader" && error != kDiskHangs && error != kDirectoryLost && !is_stall(error) &&
           !error.contains(kWritesHeld) && !is_alarm(error, "NOSPACE") && !is_alarm(error, "CORRUPT");
  };
  Cases cases;
  for (const std::string& error : errors_where(cluster, has_no_own_rule)) cases.push_back({{}, {{"error", error}}});
  return cases;
}

// ---- The cluster as a whole

Cases two_clusters(const ClusterStatus& cluster) {
  OtherClusters all = cluster.others_at_name;
  for (const MemberStatus* member : answering_members(cluster)) {
    for (const auto& [id, addresses] : member->others_at_seeds) all[id].insert(addresses.begin(), addresses.end());
  }
  Cases cases;
  for (const auto& [id, addresses] : all) {
    const std::string found =
        id == hex_id(cluster.id) ? "different servers with the same ids answer" : "cluster " + id + " answers";
    cases.push_back({{}, {{"other", found}, {"addresses", fmt::format("{}", fmt::join(addresses, ", "))}}});
  }
  return cases;
}

Cases link_broken(const ClusterStatus& cluster) {
  Cases cases;
  for (const BrokenLinks& broken : broken_links(answering_members(cluster))) {
    Case& one = cases.emplace_back(Case{{broken.from}, {{"others", fmt::format("{}", fmt::join(broken.to, ", "))}}});
    one.members.insert(one.members.end(), broken.to.begin(), broken.to.end());
  }
  return cases;
}

// While the other voters are no quorum, only the memory of the running members is sure to have all acknowledged writes.
Cases last_copy(const ClusterStatus& cluster) {
  if (!stalls_stop_writes(cluster) || directory_lost(cluster).empty()) return {};
  const MemberStatus& newest = *std::ranges::max(answering_members(cluster), {}, &MemberStatus::applied);
  const std::string& address = newest.remote.empty() ? newest.address : newest.remote;
  return {{voters_out_of_service(cluster), {{"newest", name_of(newest)}, {"address", address}}}};
}

Cases writes_stalled(const ClusterStatus& cluster) {
  if (!stalls_stop_writes(cluster) || !directory_lost(cluster).empty()) return {};
  return {{voters_out_of_service(cluster), {}}};
}

// If a member serves, then only this machine lacks the connections to the silent members.
Cases quorum_lost(const ClusterStatus& cluster) {
  if (stalls_stop_writes(cluster) || cluster.serves_reads()) return {};
  if (cluster.voters() == 0 || cluster.missing_voters() <= 0) return {};
  return {{voters_out_of_service(cluster), {{"count", std::to_string(cluster.missing_voters())}}}};
}

Cases no_endpoint(const ClusterStatus& cluster) {
  return cluster.id == 0 && std::ranges::none_of(cluster.members, &MemberStatus::fails_tls) ? Cases(1) : Cases();
}

// ---- Blind spots

Cases voters_unknown(const ClusterStatus& cluster) {
  return cluster.id != 0 && cluster.voters() == 0 ? Cases(1) : Cases();
}

Cases server_refuses(const ClusterStatus& cluster) {
  Cases cases;
  for (const MemberStatus& server : cluster.refusing_at_name) {
    if (!server.fails_tls) cases.push_back({{}, {{"address", server.address}, {"reason", server.error}}});
  }
  return cases;
}

Cases seed_has_other_key(const ClusterStatus& cluster) {
  std::set<std::string> strangers;
  for (const MemberStatus& member : cluster.members)
    strangers.insert(member.seeds_with_other_key.begin(), member.seeds_with_other_key.end());
  if (strangers.empty()) return {};
  return {{{}, {{"addresses", fmt::format("{}", fmt::join(strangers, ", "))}}}};
}

Cases metrics_missing(const ClusterStatus& cluster) {
  Cases cases;
  for (const MemberStatus* member : answering_members(cluster)) {
    if (!member->metrics_error.empty()) cases.push_back({{name_of(*member)}, {{"reason", member->metrics_error}}});
  }
  return cases;
}

}  // namespace witan::health::rules
