// Turns the revisions of a world into the terms of verify::PlacementStore.
#pragma once

#include <cstdint>

#include "recipes/placement/sim/recorded.h"
#include "recipes/placement/verify/store.h"
#include "simulation/verify/truth.h"

namespace witan::sim {

// Gives the revisions after `known` to the store. Returns whether one of them concerns the placement.
bool replay_placement(const RecordedPlacement& recorded, const verify::Truth& truth, int64_t known,
                      verify::PlacementStore& store);

}  // namespace witan::sim
