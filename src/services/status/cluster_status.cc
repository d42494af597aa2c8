#include "services/status/cluster_status.h"

#include <algorithm>
#include <cstdlib>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "services/status/links.h"

namespace witan::health {
namespace {

// The voters that answer and store their entries.
MemberGroup storing_voters(const ClusterStatus& cluster) {
  MemberGroup group = answering_members(cluster);
  std::erase_if(group, [&](const MemberStatus* one) { return !one->votes() || cluster.is_stalled(*one); });
  return group;
}

}  // namespace

std::string hex_id(uint64_t id) { return fmt::format("{:x}", id); }

std::string name_of(const MemberStatus& member) {
  if (!member.name.empty()) return member.name;
  return member.id == kNoMember ? member.address : hex_id(member.id.value);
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
  return member.answers() && (member.reports(kDiskHangs) || is_awaited);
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

bool ClusterStatus::backup_is_download() const {
  const MemberStatus* const source = newest_where([](const MemberStatus& one) { return one.backup_age_s.has_value(); });
  return source != nullptr && source->backup_is_download;
}

std::string ClusterStatus::zone_of(const MemberStatus& member) const {
  const MemberStatus* const source = newest_where([](const MemberStatus& one) { return !one.zones.empty(); });
  return member.listed && source != nullptr && source->zones.contains(member.id) ? source->zones.at(member.id) : "";
}

const MemberStatus* ClusterStatus::newest_where(bool (*has_data)(const MemberStatus&)) const {
  MemberGroup group = answering_members(*this);
  std::erase_if(group, [has_data](const MemberStatus* one) { return !has_data(*one); });
  return group.empty() ? nullptr : std::ranges::max(group, {}, &MemberStatus::applied);
}

int ClusterStatus::missing_voters() const { return quorum() - static_cast<int>(storing_voters(*this).size()); }

bool ClusterStatus::serves_reads() const { return std::ranges::any_of(members, &MemberStatus::serves); }

// The leader may be the next voter that fails, and the election then needs links between the others. So the result is
// the size of the largest group of voters that all reach each other, minus the quorum.
int ClusterStatus::failures_survived() const {
  if (missing_voters() > 0) return -missing_voters();
  MemberGroup present = storing_voters(*this);
  if (!serves_reads()) return largest_linked_part(present) - quorum();
  // A successful read proves that a quorum exists, so the result is at least 0. A voter that serves no reads is cut off
  // from that quorum.
  std::erase_if(present, [](const MemberStatus* one) { return !one->serves(); });
  return std::max(largest_linked_part(present) - quorum(), 0);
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
  for (const auto& [api, port] : member.client_ports) {
    // A member that reports no port may be of an earlier release.
    const auto fails = [&api](const MemberStatus* one) {
      return one->client_ports.contains(api) && !one->accepts_clients_of(api);
    };
    if (port.error.empty() && std::ranges::all_of(working, fails))
      return fmt::format("no other voter accepts the clients of {}", api);
  }
  // If the leader keeps running, its links are proven, because the working voters have received the entry `stored`.
  // Otherwise an election follows, which needs links between the remaining voters.
  const bool leader_stays = std::ranges::count(working, cluster.leader()) > 0;
  if (leader_stays || largest_linked_part(working) >= cluster.quorum()) return {};
  std::vector<std::string> links;
  for (const BrokenLinks& broken : broken_links(working))
    links.push_back(fmt::format("{} does not reach the peer port of {}", broken.from, fmt::join(broken.to, ", ")));
  return fmt::format("the other voters may be unable to elect a leader: {}", fmt::join(links, "; "));
}

}  // namespace witan::health
