// The verdicts on two linked datacenters (core G7), without a fault and with faults that last until they are reported.
#pragma once

#include <optional>

#include "simulation/sim/datacenters/deployment.h"
#include "simulation/verify/violation.h"

namespace witan::sim::datacenters {

// Requires a deployment without faults, and leaves it so. Returns the first violation.
std::optional<verify::Violation> check_verdicts(Deployment& deployment);

}  // namespace witan::sim::datacenters
