// The verdict on a cluster, which `witan status` and the console share. It sums up the findings of condition.h. No I/O.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "services/status/cluster_status.h"

namespace witan::health {

// The values are the exit codes of `witan status`; code 2 means wrong usage.
enum class Verdict : uint8_t {
  Healthy = 0,
  NotServing = 1,  // no member answers a read that a majority must confirm, or writes are refused
  Degraded = 3,    // the cluster serves its clients, but has a problem
  Unknown = 4,     // no problem was seen, but a part of the cluster could not be seen
};
Verdict verdict_of(const ClusterStatus& cluster);

// One sentence for each problem; empty if the cluster is healthy.
std::vector<std::string> problems_of(const ClusterStatus& cluster);
// The advice of the problems, each text once, with that of an outage first.
std::vector<std::string> advice_for(const ClusterStatus& cluster);
// These two do not change the verdict. Each line includes its advice.
std::vector<std::string> warnings_of(const ClusterStatus& cluster);
std::vector<std::string> notes_of(const ClusterStatus& cluster);

// The state and the verdict as one line of JSON.
std::string json_of(const ClusterStatus& cluster);

}  // namespace witan::health
