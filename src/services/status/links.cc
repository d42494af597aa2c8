#include "services/status/links.h"

#include <algorithm>
#include <utility>

namespace witan::health {
namespace {

// Bounds the search for a linked part, whose work doubles with each member that is left out.
constexpr int kMostLeftOut = 11;

Link link_of(const MemberStatus& from, MemberId to) {
  const auto found = from.links.find(to);
  return found == from.links.end() ? Link() : found->second;
}

bool reaches(const MemberStatus& from, const MemberStatus& to) { return link_of(from, to.id).works.value_or(true); }

MemberGroup without(MemberGroup group, const MemberStatus* member) {
  std::erase(group, member);
  return group;
}

// A linked part lacks at least one end of each broken link, so the search tries both ends of the first such link.
int search_linked_part(const MemberGroup& group, int may_leave_out) {
  for (const MemberStatus* from : group) {
    const auto to = std::ranges::find_if(group, [&](const MemberStatus* other) { return !reaches(*from, *other); });
    if (to == group.end()) continue;
    if (may_leave_out == 0) return 1;
    return std::max(search_linked_part(without(group, from), may_leave_out - 1),
                    search_linked_part(without(group, *to), may_leave_out - 1));
  }
  return static_cast<int>(group.size());
}

// etcd pings its peers too rarely, and reports no feature level.
bool pings_each_second(const MemberStatus& member) { return member.feature_level != 0; }

}  // namespace

MemberGroup answering_members(const ClusterStatus& cluster) {
  MemberGroup group;
  for (const MemberStatus& member : cluster.members) {
    if (member.listed && member.answers()) group.push_back(&member);
  }
  return group;
}

std::vector<BrokenLinks> broken_links(const MemberGroup& group) {
  std::vector<BrokenLinks> out;
  for (const MemberStatus* from : group) {
    std::vector<std::string> names;
    for (const MemberStatus* to : group) {
      if ((from->votes() || to->votes()) && !reaches(*from, *to)) names.push_back(name_of(*to));
    }
    if (!names.empty()) out.push_back({name_of(*from), std::move(names)});
  }
  return out;
}

std::vector<std::string> members_with_unreported_links(const ClusterStatus& cluster) {
  const MemberGroup group = answering_members(cluster);
  const auto is_reported = [](const auto& link) { return link.second.works.has_value(); };
  std::vector<std::string> names;
  for (const MemberStatus* member : group) {
    if (group.size() > 1 && std::ranges::none_of(member->links, is_reported)) names.push_back(name_of(*member));
  }
  return names;
}

int largest_linked_part(const MemberGroup& group) { return search_linked_part(group, kMostLeftOut); }

void require_new_pongs(const ClusterStatus& before, ClusterStatus& now) {
  for (MemberStatus& from : now.members) {
    const auto earlier = std::ranges::find(before.members, from.id, &MemberStatus::id);
    for (auto& [id, link] : from.links) {
      const auto to = std::ranges::find(now.members, id, &MemberStatus::id);
      if (!link.pongs || to == now.members.end() || !pings_each_second(from) || !pings_each_second(*to)) continue;
      const Link old = earlier == before.members.end() ? Link() : link_of(*earlier, id);
      link.works = link.works.value_or(true) && old.pongs && *link.pongs > *old.pongs;
    }
  }
}

}  // namespace witan::health
