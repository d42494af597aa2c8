// The difference between two layouts, with reasons for people.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "recipes/placement/layout.h"
#include "recipes/placement/planner/planner.h"

namespace witan::placement {

struct Move {
  PartitionId partition = 0;
  bool primary = false;           // the primary changes; otherwise a replica moves
  std::optional<HostIndex> from;  // none: an additional one
  std::optional<HostIndex> to;    // none: one less
  std::string why;                // such as "db3 is gone" or "evens the replicas"
};

// Returns the moves from input.present to `next`, by partition. In a partition, the changes of primaries are last.
// `next` has as many partitions as input.present.
std::vector<Move> moves_to(const PlanInput& input, const Layout& next);

}  // namespace witan::placement
