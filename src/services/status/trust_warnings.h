// The warnings about certificates, and about a rotation of the cluster file's key and CA. No I/O.
#pragma once

#include <string>
#include <vector>

#include "services/status/cluster_status.h"

namespace witan::health {

// Adds the certificates and CAs that expire within 30 days.
void add_expiry_warnings(const ClusterStatus& cluster, std::vector<std::string>& out);

// Adds the members that have missed a step of `witan cluster rotate`, or else the step that is due. The next step is
// advised only if every member has reported the present step, because an early step locks members and clients out.
void add_rotation_warnings(const ClusterStatus& cluster, std::vector<std::string>& out);

}  // namespace witan::health
