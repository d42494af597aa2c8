// read_metrics(): the parts of a member's status that only its metrics have.
#pragma once

#include <string_view>

#include "foundation/base/time.h"
#include "services/status/cluster_status.h"

namespace witan::health {

// The times are those of this machine's clock.
struct MetricsAnswer {
  std::string_view text;  // in Prometheus' format
  WallTime asked;
  WallTime received;
};

// Sets the fields of `status` that etcd's API does not have. Fields without a metric keep their values, as with etcd
// and earlier releases.
void read_metrics(const MetricsAnswer& answer, MemberStatus& status);

// The status of a member by its own metrics alone. Of `id` and `leader`, only their relation is meaningful.
MemberStatus own_status(std::string_view page);

}  // namespace witan::health
