// The first step of a plan: the hosts of each partition.
#pragma once

#include "foundation/base/rng.h"
#include "recipes/placement/layout.h"
#include "recipes/placement/planner/planner.h"

namespace witan::placement::planner {

// Returns a layout with even replicas and the fewest new replicas. In a row, the replicas that stay come first, in
// their present order.
Layout choose_replicas(const PlanInput& input, Rng& rng);

}  // namespace witan::placement::planner
