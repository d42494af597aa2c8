#include "services/status/cluster_status.h"

#include <algorithm>
#include <cmath>
#include <iterator>
#include <map>
#include <set>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "foundation/base/json.h"
#include "foundation/wire/json_object.h"
#include "services/status/links.h"
#include "services/status/setting_warnings.h"
#include "services/status/stall_errors.h"
#include "services/status/trust_warnings.h"

namespace witan::health {
namespace {

// A larger difference has a visible effect on leases and time stamps.
constexpr int64_t kClockTolerance_ms = 500;
// Stamps lose their lead within twice its length, so a smaller lead has ended before anybody could act.
constexpr int64_t kStampLeadTolerance_s = 60;
// A few slow writes happen on every shared disk.
constexpr double kSlowSyncsTolerated = 0.5;
// Besides two snapshots, a member needs room for a few segments of its log.
constexpr int64_t kLeastFreeBytes = int64_t{256} << 20;
// A refused write leaves the usage of a prefix below its limit, so the warning cannot wait for 100 %.
constexpr int64_t kFullPrefixPercent = 90;

std::string hex(uint64_t id) { return fmt::format("{:x}", id); }

bool disk_hangs(const MemberStatus& member) { return std::ranges::count(member.errors, kDiskHangs) > 0; }

bool has_lost_directory(const MemberStatus& member) { return std::ranges::count(member.errors, kDirectoryLost) > 0; }

bool is_stall(std::string_view error) { return error.starts_with(kThisMember) && error.contains(kNoProgress); }

// The voters that answer and store their entries.
MemberGroup storing_voters(const ClusterStatus& cluster) {
  MemberGroup group = answering_members(cluster);
  std::erase_if(group, [&](const MemberStatus* one) { return !one->votes() || cluster.is_stalled(*one); });
  return group;
}

// The number of voters that must return before there is a quorum; 0 or less if none.
int missing_voters(const ClusterStatus& cluster) {
  return cluster.quorum() - static_cast<int>(storing_voters(cluster).size());
}

// Chooses the source for replicated data, such as zones, of which a lagging member has an old version. Returns the
// member with the highest applied index among those that report the field `part`; null if there is none.
const MemberStatus* newest_with(const ClusterStatus& cluster, auto part) {
  MemberGroup group = answering_members(cluster);
  std::erase_if(group, [part](const MemberStatus* one) { return (one->*part).empty(); });
  return group.empty() ? nullptr : std::ranges::max(group, {}, &MemberStatus::applied);
}

// True if a voter is stalled and the remaining voters are no quorum. The test read does not reveal this state, because
// a read needs no disk.
bool stalls_stop_writes(const ClusterStatus& cluster) {
  const auto stalled =
      std::ranges::count_if(cluster.members, [&](const auto& one) { return one.votes() && cluster.is_stalled(one); });
  return stalled > 0 && missing_voters(cluster) > 0;
}

bool has_error(const ClusterStatus& cluster, std::string_view kind) {
  return std::ranges::any_of(cluster.members, [&](const MemberStatus& member) {
    return std::ranges::any_of(member.errors, [&](const std::string& error) { return error.contains(kind); });
  });
}

// Converts "memberID:123 alarm:NOSPACE" to "alarm NOSPACE of n1"; other errors are unchanged.
std::string error_text(const ClusterStatus& cluster, const std::string& error) {
  constexpr std::string_view kIdLabel = "memberID:";
  constexpr std::string_view kAlarmLabel = " alarm:";
  const size_t space = error.find(kAlarmLabel);
  if (!error.starts_with(kIdLabel) || space == std::string::npos) return error;
  const std::string id = error.substr(kIdLabel.size(), space - kIdLabel.size());
  const auto member =
      std::ranges::find_if(cluster.members, [&](const auto& m) { return fmt::format("{}", m.id.value) == id; });
  return fmt::format("alarm {} of {}", error.substr(space + kAlarmLabel.size()),
                     member == cluster.members.end() ? "member " + id : name_of(*member));
}

std::string member_json(const ClusterStatus& cluster, const MemberStatus& member) {
  wire::JsonObject out;
  out.field("id", hex(member.id.value)).field("name", member.name).field("address", member.address);
  out.field("reachable", member.answers()).field("role", role_of(member)).optional("zone", cluster.zone_of(member));
  if (!member.answers()) return out.field("error", member.error).text();
  out.field("version", member.version).field("leader", hex(member.leader.value)).field("term", member.term);
  out.field("committed_index", member.committed).field("applied_index", member.applied);
  out.field("lag", cluster.lag(member)).field("revision", member.revision);
  out.field("size_bytes", member.size).field("in_use_bytes", member.in_use).field("quota_bytes", member.quota);
  const std::optional<int64_t> clock = cluster.clock_ms(member);
  out.raw("clock_difference_ms", clock ? std::to_string(*clock) : "null");
  const int64_t left_s =
      std::min(member.certificate_left_s.value_or(INT64_MAX), member.authority_left_s.value_or(INT64_MAX));
  if (left_s != INT64_MAX) out.field("certificate_expires_in_s", left_s);
  out.optional("unprotected_peer_port", member.unprotected_peer_port);
  out.optional("stalled", cluster.is_stalled(member));
  if (member.disk_free) out.field("disk_free_bytes", *member.disk_free);
  if (member.feature_level == 0) return out.text();
  out.field("witan_version", member.witan_version).field("commit", member.commit);
  return out.field("feature_level", member.feature_level).field("max_feature_level", member.max_feature_level).text();
}

void add_member_problems(const ClusterStatus& cluster, std::vector<std::string>& out) {
  std::set<std::string> errors;  // a set, because all members report the same alarms
  for (const MemberStatus& member : cluster.members) {
    const std::string name = name_of(member);
    const bool has_cluster_file = member.trust.has_value();
    if (member.other_cluster && has_cluster_file) {
      out.push_back(fmt::format("{} is no member of this cluster: {}; see docs/operate/copies.md", name, member.error));
      continue;
    }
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
    // Reports only the first symptom that applies. It is no fault that a learner rejects a linearizable read.
    const auto stall = std::ranges::find_if(member.errors, is_stall);
    if (has_lost_directory(member)) {
      out.push_back(
          fmt::format("the data directory of {} was deleted or replaced, so the member stores nothing", name));
    } else if (disk_hangs(member)) {
      out.push_back(fmt::format("the disk of {} hangs, so the member does not count towards the quorum", name));
    } else if (stall != member.errors.end()) {
      out.push_back(name + stall->substr(kThisMember.size()));
    } else if (cluster.is_stalled(member) && member.leader != kNoMember) {
      out.push_back(fmt::format("{} stores none of the writes that wait for it: check its disk and network", name));
    } else if (member.leader == kNoMember) {
      out.push_back(fmt::format("{} has no leader", name));
    } else if (!member.serves() && !member.refusal.ends_with("not supported for learner")) {
      out.push_back(fmt::format("{} does not answer reads: {}", name, member.refusal));
    }
    const std::optional<int64_t> clock = cluster.clock_ms(member);
    if (clock && std::abs(*clock) > kClockTolerance_ms) {
      out.push_back(fmt::format("the clock of {} differs from the majority's by {}", name, clock_text(*clock)));
    }
    if (member.certificate_left_s.value_or(0) < 0) out.push_back(fmt::format("a certificate of {} has expired", name));
    if (member.authority_left_s.value_or(0) < 0) out.push_back(fmt::format("the CA of {} has expired", name));
    for (const std::string& error : member.errors) {
      // These errors have their own sentences above.
      if (error != "etcdserver: no leader" && error != kDiskHangs && error != kDirectoryLost && !is_stall(error))
        errors.insert(error_text(cluster, error));
    }
  }
  out.insert(out.end(), errors.begin(), errors.end());
}

OtherClusters other_clusters_of(const ClusterStatus& cluster) {
  OtherClusters all = cluster.others_at_name;
  for (const MemberStatus* member : answering_members(cluster)) {
    for (const auto& [id, addresses] : member->others_at_seeds) all[id].insert(addresses.begin(), addresses.end());
  }
  return all;
}

std::string refusal_at_name_text(const MemberStatus& server) {
  return fmt::format("{} shares the name of this cluster, but may belong to another one: {}", server.address,
                     server.error);
}

// The problems that were observed.
std::vector<std::string> faults_of(const ClusterStatus& cluster) {
  std::vector<std::string> out;
  add_member_problems(cluster, out);
  for (const auto& [id, addresses] : other_clusters_of(cluster)) {
    const std::string found =
        id == hex(cluster.id) ? "different servers with the same ids answer" : fmt::format("cluster {} answers", id);
    out.push_back(
        fmt::format("two clusters share one name or list of seeds: {} at {}, so clients may see different data and "
                    "hold the same lock",
                    found, fmt::join(addresses, ", ")));
  }
  std::ranges::copy(broken_links(answering_members(cluster)), std::back_inserter(out));
  if (cluster.id == 0 && std::ranges::none_of(cluster.members, &MemberStatus::fails_tls)) {
    out.emplace_back("no endpoint answers: is a server running there? Use --endpoints to name others");
  }
  return out;
}

// The parts of the cluster that could not be observed. Each part may hide a fault.
std::vector<std::string> blind_spots_of(const ClusterStatus& cluster) {
  std::vector<std::string> out;
  if (cluster.id != 0 && cluster.voters() == 0) {
    out.emplace_back("the voters are unknown, because no answer lists the members: ask at the address of a voter");
  }
  for (const MemberStatus& server : cluster.refusing_at_name) {
    if (!server.fails_tls) out.push_back(refusal_at_name_text(server));
  }
  std::set<std::string> strangers;
  for (const MemberStatus& member : cluster.members)
    strangers.insert(member.seeds_with_other_key.begin(), member.seeds_with_other_key.end());
  if (!strangers.empty()) {
    out.push_back(
        fmt::format("the seeds lead to servers with another cluster key ({}), which may serve as a second cluster: "
                    "stop them, give them the current cluster file, or correct DNS",
                    fmt::join(strangers, ", ")));
  }
  for (const MemberStatus* member : answering_members(cluster)) {
    if (member->metrics_error.empty()) continue;
    out.push_back(fmt::format("the links and the clock of {} are unknown, because its metrics have not arrived: {}",
                              name_of(*member), member->metrics_error));
  }
  return out;
}

// A cluster in a single zone is not meant to survive the loss of a zone, and gets no warning.
void add_zone_warnings(const ClusterStatus& cluster, std::vector<std::string>& out) {
  std::map<std::string, int> voters;  // by zone
  for (const MemberStatus& member : cluster.members) voters[cluster.zone_of(member)] += member.votes() ? 1 : 0;
  voters.erase("");
  if (voters.size() < 2) return;
  for (const auto& [zone, count] : voters) {
    if (cluster.voters() - count >= cluster.quorum()) continue;
    out.push_back(
        fmt::format("the zone {} holds {} of {} voters, so no majority survives its loss: spread the voters "
                    "over three zones",
                    zone, count, cluster.voters()));
  }
}

void add_prefix_warnings(const ClusterStatus& cluster, std::vector<std::string>& out) {
  const MemberStatus* const source = newest_with(cluster, &MemberStatus::prefixes);
  if (source == nullptr) return;
  for (const PrefixUsage& usage : source->prefixes) {
    if (100 * usage.used < kFullPrefixPercent * usage.limit) continue;
    out.push_back(fmt::format("the prefix {} is {}: it uses {} of its quota --{} {}; see `witan quota list`",
                              usage.prefix, usage.used < usage.limit ? "nearly full" : "full", usage.used,
                              usage.resource, usage.limit));
  }
}

// These failures are no problems of this cluster, because an upgrade must not wait for another datacenter.
void add_datacenter_warnings(const ClusterStatus& cluster, std::vector<std::string>& out) {
  std::map<std::string, std::vector<std::string>> cut_off;  // the members by datacenter
  for (const MemberStatus* member : answering_members(cluster)) {
    for (const std::string& name : member->unreached_datacenters) cut_off[name].push_back(name_of(*member));
  }
  for (const auto& [datacenter, names] : cut_off) {
    out.push_back(fmt::format(
        "the link to the datacenter {} is down at {}; the log and the console's page Datacenters have the reason",
        datacenter, fmt::join(names, ", ")));
  }
  const MemberStatus* const leader = cluster.leader();
  if (leader == nullptr || !leader->replication_fails) return;
  out.push_back(
      fmt::format("the replication from the primary datacenter fails, so changes of tokens and intentions do not "
                  "arrive; the log of {} has the reason",
                  name_of(*leader)));
}

// While the other voters are no quorum, only the memory of the running members is sure to have all acknowledged writes.
std::string advice_for_lost_directories(const ClusterStatus& cluster) {
  if (missing_voters(cluster) <= 0) {
    return "stop each member that has lost its directory, and replace it; see "
           "docs/operate/operations.md#replace-a-disk-or-a-machine";
  }
  const MemberStatus* const newest = std::ranges::max(answering_members(cluster), {}, &MemberStatus::applied);
  return fmt::format(
      "stop no member, because their memory may be the last copy. Save that of {} with `witan backup FILE "
      "--without-quorum --endpoints {}`, and add --context NAME if you use a context; see "
      "docs/operate/operations.md#lose-a-data-directory",
      name_of(*newest), newest->remote.empty() ? newest->address : newest->remote);
}

std::string_view word_for(Condition condition) {
  switch (condition) {
    case Condition::Healthy: return "healthy";
    case Condition::NotServing: return "not serving";
    case Condition::Degraded: return "degraded";
    case Condition::Unknown: break;
  }
  return "unknown";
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
  for (const MemberStatus& other : members) {
    if (!other.other_cluster) committed = std::max(committed, other.committed);
  }
  return committed - std::min(committed, member.applied);
}

std::optional<int64_t> ClusterStatus::clock_ms(const MemberStatus& member) const {
  if (!member.clock_ms) return std::nullopt;
  std::vector<int64_t> clocks;
  for (const MemberStatus& other : members) {
    if (other.answers() && other.clock_ms) clocks.push_back(*other.clock_ms);
  }
  // The clocks are offsets from this machine's clock, so 0 adds this machine as the tie-breaker.
  if (clocks.size() % 2 == 0) clocks.push_back(0);
  std::ranges::sort(clocks);
  return *member.clock_ms - clocks[clocks.size() / 2];
}

int ClusterStatus::voters() const { return static_cast<int>(std::ranges::count_if(members, &MemberStatus::votes)); }

bool ClusterStatus::is_stalled(const MemberStatus& member) const {
  const MemberStatus* const current_leader = leader();
  const bool is_awaited =
      current_leader != nullptr && std::ranges::count(current_leader->stalled_followers, member.id) > 0;
  return member.answers() && (disk_hangs(member) || is_awaited);
}

std::optional<int64_t> ClusterStatus::backup_age_s() const {
  std::optional<int64_t> least;
  for (const MemberStatus& member : members) {
    if (member.answers() && member.backup_age_s) least = std::min(least.value_or(INT64_MAX), *member.backup_age_s);
  }
  return least;
}

std::optional<bool> ClusterStatus::backup_known() const {
  if (backup_age_s()) return true;
  std::optional<bool> known;
  for (const MemberStatus* member : answering_members(*this)) {
    if (member->backup_known) known = known.value_or(false) || *member->backup_known;
  }
  return known;
}

std::string ClusterStatus::zone_of(const MemberStatus& member) const {
  const MemberStatus* const source = newest_with(*this, &MemberStatus::zones);
  return member.listed && source != nullptr && source->zones.contains(member.id) ? source->zones.at(member.id) : "";
}

bool ClusterStatus::serves_reads() const { return std::ranges::any_of(members, &MemberStatus::serves); }

// The leader may be the next voter that fails, and the election then needs links between the others. So the result is
// the size of the largest group of voters that all reach each other, minus the quorum.
int ClusterStatus::failures_survived() const {
  if (missing_voters(*this) > 0) return -missing_voters(*this);
  MemberGroup present = storing_voters(*this);
  if (!serves_reads()) return largest_linked_part(present) - quorum();
  // A successful read proves that a quorum exists, so the result is at least 0. A voter that serves no reads is cut off
  // from that quorum.
  std::erase_if(present, [](const MemberStatus* one) { return !one->serves(); });
  return std::max(largest_linked_part(present) - quorum(), 0);
}

std::vector<std::string> problems_of(const ClusterStatus& cluster) {
  std::vector<std::string> out = faults_of(cluster);
  std::ranges::copy(blind_spots_of(cluster), std::back_inserter(out));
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
    const bool lacks_room_for_two_snapshots =
        member.disk_free && (*member.disk_free - kLeastFreeBytes) / 2 < member.in_use;
    if (lacks_room_for_two_snapshots) {
      out.push_back(fmt::format("the disk of {} has only {} MiB free, and a member ends when its disk is full",
                                name_of(member), *member.disk_free >> 20));
    }
  }
  if (const MemberStatus* leader = cluster.leader();
      leader != nullptr && leader->stamps_ahead_s > kStampLeadTolerance_s) {
    out.push_back(
        fmt::format("new writes get times {} s in the future, because the clocks were set back: restore and undo to a "
                    "revision, not to a time",
                    leader->stamps_ahead_s));
  }
  // Clients pass a server with a foreign certificate, so that server hides no fault.
  for (const MemberStatus& server : cluster.refusing_at_name) {
    if (server.fails_tls) out.push_back(refusal_at_name_text(server));
  }
  add_expiry_warnings(cluster, out);
  add_rotation_warnings(cluster, out);
  add_datacenter_warnings(cluster, out);
  add_zone_warnings(cluster, out);
  add_prefix_warnings(cluster, out);
  add_access_warnings(cluster, out);
  add_setting_warnings(cluster, out);
  return out;
}

std::vector<std::string> advice_for(const ClusterStatus& cluster) {
  std::vector<std::string> out;
  if (!other_clusters_of(cluster).empty()) {
    out.emplace_back(
        "decide which cluster stays, and stop the servers of the other one; see "
        "docs/operate/copies.md#two-clusters-at-one-name");
  }
  if (has_error(cluster, kDirectoryLost)) {
    out.push_back(advice_for_lost_directories(cluster));
  } else if (stalls_stop_writes(cluster)) {
    out.emplace_back(
        "repair the disks, or start the members that are down; stop no member, because no quorum stores writes");
  } else if (!cluster.serves_reads() && cluster.voters() > 0 && missing_voters(cluster) > 0) {
    std::vector<std::string> silent;
    for (const MemberStatus& member : cluster.members) {
      if (member.votes() && !member.answers()) silent.push_back(name_of(member));
    }
    out.push_back(fmt::format("start or reconnect {} of these members: {}. No data is lost then",
                              missing_voters(cluster), fmt::join(silent, ", ")));
    out.emplace_back(
        "only if they are lost for good, stop a remaining member and run `witan recover --data-dir DIR --end-sessions` "
        "on its data; with a cluster "
        "file, see --recover");
  }
  if (!broken_links(answering_members(cluster)).empty()) {
    out.emplace_back("check the firewalls and peer addresses; the log of a member says why its connections fail");
  }
  if (has_error(cluster, " alarm:NOSPACE")) {
    out.emplace_back("delete keys, or raise memory-quota on all members; the alarm NOSPACE then clears by itself");
  }
  if (has_error(cluster, " alarm:CORRUPT"))
    out.emplace_back(
        "restore a backup with `witan restore FILE --end-sessions`; with a cluster file, see --restore-from");
  return out;
}

std::vector<std::string> possible_founders(const ClusterStatus& cluster) {
  return names_with(cluster, &MemberStatus::may_found);
}

std::string obstacle_to_stop(const ClusterStatus& cluster, const MemberStatus& member, uint64_t stored) {
  if (!member.votes()) return {};
  MemberGroup working;
  std::vector<std::string> failing;
  for (const MemberStatus& other : cluster.members) {
    if (!other.votes() || other.id == member.id) continue;
    const bool stores = !cluster.is_stalled(other) && other.durable.value_or(other.applied) >= stored;
    const bool works = other.serves() && other.metrics_error.empty() && stores;
    works ? working.push_back(&other) : failing.push_back(name_of(other));
  }
  if (std::ssize(working) < cluster.quorum()) {
    const std::string count = fmt::format("the quorum is {} of {} voters, and {} would be left", cluster.quorum(),
                                          cluster.voters(), working.size());
    return failing.empty() ? count : fmt::format("{}; not working: {}", count, fmt::join(failing, ", "));
  }
  // If the leader keeps running, its links are proven, because the working voters have received the entry `stored`.
  // Otherwise an election follows, which needs links between the remaining voters.
  const bool leader_stays = std::ranges::count(working, cluster.leader()) > 0;
  if (leader_stays || largest_linked_part(working) >= cluster.quorum()) return {};
  return fmt::format("the other voters may be unable to elect a leader: {}", fmt::join(broken_links(working), "; "));
}

Condition condition_of(const ClusterStatus& cluster) {
  if (faults_of(cluster).empty()) return blind_spots_of(cluster).empty() ? Condition::Healthy : Condition::Unknown;
  const bool refuses_writes =
      stalls_stop_writes(cluster) || has_error(cluster, " alarm:") || has_error(cluster, kWritesHeld);
  return cluster.serves_reads() && !refuses_writes ? Condition::Degraded : Condition::NotServing;
}

std::string json_of(const ClusterStatus& cluster) {
  const std::vector<std::string> problems = problems_of(cluster);
  const MemberStatus* const leader = cluster.leader();
  wire::JsonObject out;
  const Condition condition = condition_of(cluster);
  out.field("healthy", problems.empty()).field("serving", condition != Condition::NotServing && cluster.serves_reads());
  out.field("verdict", word_for(condition));
  out.field("cluster_id", hex(cluster.id)).raw("leader", leader == nullptr ? "null" : json_string(name_of(*leader)));
  out.list("members", cluster.members, [&](const MemberStatus& member) { return member_json(cluster, member); });
  out.field("complaints", problems).optional("warnings", warnings_of(cluster)).optional("advice", advice_for(cluster));
  out.optional("access_trial", is_on_trial(cluster));
  if (const std::optional<int64_t> age = cluster.backup_age_s()) out.field("backup_age_s", *age);
  if (const std::optional<bool> known = cluster.backup_known()) out.field("backup_known", *known);
  out.optional("may_found", possible_founders(cluster));
  out.optional("links_unreported", members_with_unreported_links(cluster));
  if (cluster.voters() > 0)
    out.field("voters", cluster.voters()).field("failures_survived", cluster.failures_survived());
  return out.line();
}

}  // namespace witan::health
