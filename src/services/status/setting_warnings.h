// The warnings about settings of members that have become outdated.
#pragma once

#include <string>
#include <vector>

#include "services/status/cluster_status.h"

namespace witan::health {

// The quota may take half of a limit of memory, as the default quota does. The quota 0 has no bound.
inline bool fits_into(int64_t quota, int64_t limit) { return quota > 0 && quota <= limit / 2; }

// The names of the answering members for which `finding` is true.
std::vector<std::string> names_with(const ClusterStatus& cluster, bool MemberStatus::* finding);

// Returns a warning if the seeds lead to so few voters that the cluster could outlive all of them. Its clients would
// then reach no member. Otherwise the text is empty.
std::string seeds_warning(const ClusterStatus& cluster);

void add_setting_warnings(const ClusterStatus& cluster, std::vector<std::string>& out);

}  // namespace witan::health
