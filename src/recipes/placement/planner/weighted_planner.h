// The planner for partitions with weights (rule P14). Packing is a hard problem, so the planner is a heuristic: it may
// miss a layout that fits, or a better one.
// The numbered rules are in docs/internals/guarantees/placement.md.
#pragma once

#include <string>
#include <vector>

#include "recipes/placement/planner/planner.h"

namespace witan::placement::planner {

// The priorities, in order:
//   1. a replica on a usable host goes only if another host takes its place, whatever the weights say;
//   2. a new replica obeys the capacities and the spread over zones;
//   3. as many replicas as possible, the first ones of all partitions before the second ones;
//   4. no overfull host;
//   5. no moves for evenness, unless they change some utilisation by more than the tolerance;
//   6. a low highest utilisation, with few moves of replicas and fewer of primaries.
// Planning the result again changes nothing.
Layout plan_by_weight(const PlanInput& input);

// Names the partitions that do not fit into `layout` and the overfull hosts, each with a remedy.
std::vector<std::string> weight_problems(const PlanInput& input, const Layout& layout);

// The weights on each host, with those of Host::reserved.
std::vector<Amounts> used_amounts(const PlanInput& input, const Layout& layout);

}  // namespace witan::placement::planner
