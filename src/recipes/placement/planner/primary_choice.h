// The second step of a plan: the primary of each partition.
#pragma once

#include "foundation/base/rng.h"
#include "recipes/placement/layout.h"
#include "recipes/placement/planner/planner.h"

namespace witan::placement::planner {

// Moves the primary to the front of each row, and keeps the order of the other hosts. The primaries are as even by
// weight as the rows allow. Then as few primaries as possible are new replicas, and then as few as possible change.
// Does the same for each further place of PlanInput::bounds.
void choose_primaries(const PlanInput& input, Layout& layout, Rng& rng);

}  // namespace witan::placement::planner
