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

// Sets the clock, the program, the certificate, the disk, the links, the zones and the quotas of `status`. Fields
// without a metric keep their values, as with etcd and earlier releases.
void read_metrics(const MetricsAnswer& answer, MemberStatus& status);

}  // namespace witan::health
