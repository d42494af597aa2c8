// The links between the members of a cluster. A leader needs only its own links, so a cluster whose followers cannot
// reach each other works until the leader stops. No I/O.
#pragma once

#include <string>
#include <vector>

#include "services/status/cluster_status.h"

namespace witan::health {

using MemberGroup = std::vector<const MemberStatus*>;

// The listed members that have answered.
MemberGroup answering_members(const ClusterStatus& cluster);

// A member, and the members whose peer ports it does not reach; all by name.
struct BrokenLinks {
  std::string from;
  std::vector<std::string> to;
};
// The broken links within `group`. Two learners need no link.
std::vector<BrokenLinks> broken_links(const MemberGroup& group);

// The names of the members that have answered without the state of their links, as etcd does. Their
// links count as working.
std::vector<std::string> members_with_unreported_links(const ClusterStatus& cluster);

// Returns the size of the largest part of `group` whose members all reach each other. A quorum of that kind elects a
// leader, whichever member has the longest log. The result may be too low for a group of more than twelve members.
int largest_linked_part(const MemberGroup& group);

// Lets a link of `now` work only if the link has answered a ping since `before`. A connection looks open for some
// seconds after its packets began to vanish.
void require_new_pongs(const ClusterStatus& before, ClusterStatus& now);

}  // namespace witan::health
