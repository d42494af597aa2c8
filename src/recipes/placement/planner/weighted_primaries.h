// Chooses the primaries among the replicas of a Packing, so that their weights are even.
#pragma once

#include <cstdint>
#include <vector>

#include "recipes/placement/planner/packing.h"

namespace witan::placement::planner {

// Returns the replicas of the packing, in the order of their states. A host keeps its place in `present`, unless
// changes even the load of that place by more than the tolerance. `heaviest_first` has all rows.
Layout order_replicas(const Packing& packing, const Layout& present, const std::vector<uint32_t>& heaviest_first);

// Whether two lists of utilisations differ by more than `limit`, comparing the highest with the highest, the second
// with the second, and so on. Hosts that only trade their utilisations thus make no difference.
bool differs_by_rank(std::vector<double> a, std::vector<double> b, double limit);

}  // namespace witan::placement::planner
