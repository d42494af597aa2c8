#include "services/status/cluster_status.h"

#include <algorithm>
#include <cmath>
#include <set>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "foundation/base/json.h"
#include "foundation/wire/json_object.h"

namespace witan::health {
namespace {

// A larger difference has a visible effect on leases and time stamps.
constexpr int64_t kClockTolerance_ms = 500;
constexpr int64_t kDay_s = 86'400;
constexpr int64_t kCertificateNotice_s = 30 * kDay_s;
// A few slow writes happen on every shared disk.
constexpr double kSlowSyncsTolerated = 0.5;
// Besides two snapshots, a member needs room for a few segments of its log.
constexpr int64_t kLeastFreeBytes = int64_t{256} << 20;

std::string hex(uint64_t id) { return fmt::format("{:x}", id); }

bool votes(const MemberStatus& member) { return member.listed && !member.learner; }

bool disk_hangs(const MemberStatus& member) { return std::ranges::count(member.errors, kDiskHangs) > 0; }

// Reads may still work then, because they need no disk.
bool stalls_stop_writes(const ClusterStatus& cluster) {
  const auto stalled =
      std::ranges::count_if(cluster.members, [&](const auto& one) { return votes(one) && cluster.is_stalled(one); });
  return stalled > 0 && cluster.failures_survived() < 0;
}

bool has_alarm(const ClusterStatus& cluster, std::string_view kind) {
  return std::ranges::any_of(cluster.members, [&](const MemberStatus& member) {
    return std::ranges::any_of(member.errors, [&](const std::string& error) { return error.contains(kind); });
  });
}

// Converts "memberID:123 alarm:NOSPACE" to "alarm NOSPACE of n1"; other errors are unchanged.
std::string error_text(const ClusterStatus& cluster, const std::string& error) {
  const size_t space = error.find(" alarm:");
  if (!error.starts_with("memberID:") || space == std::string::npos) return error;
  const std::string id = error.substr(9, space - 9);
  const auto member =
      std::ranges::find_if(cluster.members, [&](const auto& m) { return fmt::format("{}", m.id.value) == id; });
  return fmt::format("alarm {} of {}", error.substr(space + 7),
                     member == cluster.members.end() ? "member " + id : name_of(*member));
}

std::string member_json(const ClusterStatus& cluster, const MemberStatus& member) {
  wire::JsonObject out;
  out.field("id", hex(member.id.value)).field("name", member.name).field("address", member.address);
  out.field("reachable", member.answers()).field("role", role_of(member));
  if (!member.answers()) return out.field("error", member.error).text();
  out.field("version", member.version).field("leader", hex(member.leader.value)).field("term", member.term);
  out.field("committed_index", member.committed).field("applied_index", member.applied);
  out.field("lag", cluster.lag(member)).field("revision", member.revision);
  out.field("size_bytes", member.size).field("in_use_bytes", member.in_use).field("quota_bytes", member.quota);
  const std::optional<int64_t> clock = cluster.clock_ms(member);
  out.raw("clock_difference_ms", clock ? std::to_string(*clock) : "null");
  if (member.certificate_left_s) out.field("certificate_expires_in_s", *member.certificate_left_s);
  out.optional("unprotected_peer_port", member.unprotected_peer_port);
  out.optional("stalled", cluster.is_stalled(member));
  if (member.disk_free) out.field("disk_free_bytes", *member.disk_free);
  if (member.feature_level == 0) return out.text();
  out.field("witan_version", member.witan_version).field("commit", member.commit);
  return out.field("feature_level", member.feature_level).field("max_feature_level", member.max_feature_level).text();
}

void add_member_problems(const ClusterStatus& cluster, std::vector<std::string>& out) {
  std::set<std::string> errors;
  for (const MemberStatus& member : cluster.members) {
    const std::string name = name_of(member);
    if (member.other_cluster) {
      out.push_back(
          fmt::format("{} is no member of this cluster: {}. Members of a new cluster need the same "
                      "--initial-cluster and --initial-cluster-token",
                      name, member.error));
      continue;
    }
    if (!member.answers()) {
      out.push_back(fmt::format("{} does not answer: {}", name, member.error));
      continue;
    }
    if (disk_hangs(member)) {
      out.push_back(fmt::format("the disk of {} hangs, so the member does not count towards the quorum", name));
    } else if (cluster.is_stalled(member) && member.leader != kNoMember) {
      out.push_back(fmt::format("{} stores none of the writes that wait for it: check its disk and network", name));
    } else if (member.leader == kNoMember) {
      out.push_back(fmt::format("{} has no leader", name));
    } else if (!member.serves() && !member.learner) {
      out.push_back(fmt::format("{} does not answer reads: {}", name, member.refusal));
    }
    const std::optional<int64_t> clock = cluster.clock_ms(member);
    if (clock && std::abs(*clock) > kClockTolerance_ms) {
      out.push_back(fmt::format("the clock of {} differs from the majority's by {}", name, clock_text(*clock)));
    }
    if (member.certificate_left_s.value_or(0) < 0) out.push_back(fmt::format("a certificate of {} has expired", name));
    for (const std::string& error : member.errors) {
      if (member.leader != kNoMember && error != kDiskHangs) errors.insert(error_text(cluster, error));
    }
  }
  out.insert(out.end(), errors.begin(), errors.end());
}

bool is_on_trial(const ClusterStatus& cluster) {
  return std::ranges::any_of(cluster.members, &MemberStatus::access_trial);
}

void add_access_warnings(const ClusterStatus& cluster, std::vector<std::string>& out) {
  if (is_on_trial(cluster)) {
    out.emplace_back("access control is on trial and denies nothing; see `witan auth trial report`");
  }
  std::vector<std::string> ports;
  for (const MemberStatus& member : cluster.members) {
    if (member.unprotected_peer_port.empty()) continue;
    ports.push_back(fmt::format("{} ({})", name_of(member), member.unprotected_peer_port));
  }
  if (ports.empty()) return;
  out.push_back(fmt::format(
      "the peer port of {} is unprotected: any process that reaches it can read and change all data. Make a key with "
      "`witan key FILE` and restart all members together with --cluster-key-file FILE, or use --peer-cert-file",
      fmt::join(ports, ", ")));
}

}  // namespace

std::string name_of(const MemberStatus& member) {
  if (!member.name.empty()) return member.name;
  return member.id == kNoMember ? member.address : hex(member.id.value);
}

std::string clock_text(int64_t ms) {
  return std::abs(ms) < 1000 ? fmt::format("{:+} ms", ms) : fmt::format("{:+.1f} s", static_cast<double>(ms) / 1000);
}

std::string_view role_of(const MemberStatus& member) {
  if (!member.answers()) return "unreachable";
  if (member.learner) return member.spare ? "spare" : "learner";
  if (member.leader == kNoMember) return "no leader";
  return member.leader == member.id ? "leader" : "follower";
}

const MemberStatus* ClusterStatus::leader() const {
  const MemberStatus* newest = nullptr;  // a deposed leader may still report itself
  for (const MemberStatus& member : members) {
    const bool leads = member.answers() && member.leader == member.id && member.id != kNoMember;
    if (leads && (newest == nullptr || member.term > newest->term)) newest = &member;
  }
  return newest;
}

uint64_t ClusterStatus::lag(const MemberStatus& member) const {
  uint64_t committed = 0;
  for (const MemberStatus& other : members) committed = std::max(committed, other.committed);
  return committed - std::min(committed, member.applied);
}

std::optional<int64_t> ClusterStatus::clock_ms(const MemberStatus& member) const {
  if (!member.clock_ms) return std::nullopt;
  std::vector<int64_t> clocks;
  for (const MemberStatus& other : members) {
    if (other.answers() && other.clock_ms) clocks.push_back(*other.clock_ms);
  }
  if (clocks.size() % 2 == 0) clocks.push_back(0);
  std::ranges::sort(clocks);
  return *member.clock_ms - clocks[clocks.size() / 2];
}

int ClusterStatus::voters() const { return static_cast<int>(std::ranges::count_if(members, votes)); }

bool ClusterStatus::is_stalled(const MemberStatus& member) const {
  const MemberStatus* const judge = leader();
  const bool is_awaited = judge != nullptr && std::ranges::count(judge->stalled_followers, member.id) > 0;
  return member.answers() && (disk_hangs(member) || is_awaited);
}

std::optional<int64_t> ClusterStatus::backup_age_s() const {
  std::optional<int64_t> least;
  for (const MemberStatus& member : members) {
    if (member.answers() && member.backup_age_s) least = std::min(least.value_or(INT64_MAX), *member.backup_age_s);
  }
  return least;
}

int ClusterStatus::failures_survived() const {
  const auto present = std::ranges::count_if(
      members, [this](const auto& one) { return votes(one) && one.answers() && !is_stalled(one); });
  return static_cast<int>(present) - (voters() / 2 + 1);
}

std::vector<std::string> problems_of(const ClusterStatus& cluster) {
  std::vector<std::string> out;
  add_member_problems(cluster, out);
  if (cluster.id == 0)
    out.emplace_back("no endpoint answers: is a server running there? Use --endpoints to name others");
  return out;
}

std::vector<std::string> warnings_of(const ClusterStatus& cluster) {
  std::vector<std::string> out;
  if (const int voters = cluster.voters(); voters > 0 && voters % 2 == 0) {
    out.push_back(fmt::format("{} voters survive no more failures than {}: add or remove a voter", voters, voters - 1));
  }
  for (const MemberStatus& member : cluster.members) {
    if (member.slow_syncs > kSlowSyncsTolerated) {
      out.push_back(fmt::format("the disk of {} is slow: {:.0f} % of its last syncs took more than 50 ms",
                                name_of(member), 100 * member.slow_syncs));
    }
    if (member.disk_free && (*member.disk_free - kLeastFreeBytes) / 2 < member.in_use) {
      out.push_back(fmt::format("the disk of {} has only {} MiB free, and a member ends when its disk is full",
                                name_of(member), *member.disk_free >> 20));
    }
    const int64_t left_s = member.certificate_left_s.value_or(INT64_MAX);
    if (left_s < 0 || left_s >= kCertificateNotice_s) continue;
    out.push_back(fmt::format(
        "a certificate of {} expires in {}", name_of(member),
        left_s < 2 * kDay_s ? fmt::format("{} minutes", left_s / 60) : fmt::format("{} days", left_s / kDay_s)));
  }
  add_access_warnings(cluster, out);
  return out;
}

std::vector<std::string> advice_for(const ClusterStatus& cluster) {
  std::vector<std::string> out;
  const bool serves = std::ranges::any_of(cluster.members, &MemberStatus::serves);
  if (stalls_stop_writes(cluster)) {
    out.emplace_back(
        "repair the disks, or start the members that are down; stop no member, because no quorum stores writes");
  } else if (!serves && cluster.voters() > 0 && cluster.failures_survived() < 0) {
    std::vector<std::string> silent;
    for (const MemberStatus& member : cluster.members) {
      if (votes(member) && !member.answers()) silent.push_back(name_of(member));
    }
    out.push_back(fmt::format("start or reconnect {} of these members: {}. No data is lost then",
                              -cluster.failures_survived(), fmt::join(silent, ", ")));
    out.emplace_back("only if they are lost for good, stop a remaining member and run `witan recover` on its data");
  }
  if (has_alarm(cluster, " alarm:NOSPACE")) {
    out.emplace_back("delete keys, or raise memory-quota on all members; the alarm NOSPACE then clears by itself");
  }
  if (has_alarm(cluster, " alarm:CORRUPT")) out.emplace_back("restore a backup with `witan restore`");
  return out;
}

std::string obstacle_to_stop(const ClusterStatus& cluster, const MemberStatus& member, uint64_t stored) {
  if (!votes(member)) return {};
  int working = 0;
  std::vector<std::string> failing;
  for (const MemberStatus& other : cluster.members) {
    if (!votes(other) || other.id == member.id) continue;
    const bool works = other.serves() && !cluster.is_stalled(other) && other.durable.value_or(other.applied) >= stored;
    works ? void(++working) : failing.push_back(name_of(other));
  }
  const int quorum = cluster.voters() / 2 + 1;
  if (working >= quorum) return {};
  const std::string count =
      fmt::format("the quorum is {} of {} voters, and {} would be left", quorum, cluster.voters(), working);
  return failing.empty() ? count : fmt::format("{}; not working: {}", count, fmt::join(failing, ", "));
}

Condition condition_of(const ClusterStatus& cluster) {
  if (problems_of(cluster).empty()) return Condition::Healthy;
  const bool serves = std::ranges::any_of(cluster.members, &MemberStatus::serves);
  return serves && !stalls_stop_writes(cluster) && !has_alarm(cluster, " alarm:") ? Condition::Degraded
                                                                                  : Condition::NotServing;
}

std::string json_of(const ClusterStatus& cluster) {
  const std::vector<std::string> problems = problems_of(cluster);
  const MemberStatus* const leader = cluster.leader();
  wire::JsonObject out;
  out.field("healthy", problems.empty()).field("serving", condition_of(cluster) != Condition::NotServing);
  out.field("cluster_id", hex(cluster.id)).raw("leader", leader == nullptr ? "null" : json_string(name_of(*leader)));
  out.list("members", cluster.members, [&](const MemberStatus& member) { return member_json(cluster, member); });
  out.field("complaints", problems).optional("warnings", warnings_of(cluster)).optional("advice", advice_for(cluster));
  out.optional("access_trial", is_on_trial(cluster));
  if (const std::optional<int64_t> age = cluster.backup_age_s()) out.field("backup_age_s", *age);
  if (cluster.voters() > 0)
    out.field("voters", cluster.voters()).field("failures_survived", cluster.failures_survived());
  return out.line();
}

}  // namespace witan::health
