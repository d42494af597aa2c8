// Evens the utilisation of the hosts of a Packing with few moves.
//
// The search is local, and minimises the *strain*: the sum of a high power of the used share of each capacity, which
// the fullest hosts dominate (packing.h). A *row* is a partition.
#pragma once

#include <cstdint>

#include "recipes/placement/planner/packing.h"

namespace witan::placement::planner {

enum class Movable : uint8_t {
  NewReplicas,  // absent from `present`; they have to be copied anyway, so their moves are free
  AllReplicas,
};

// Moves and exchanges replicas until no step is found that lowers the strain noticeably. No step overfills a host,
// breaks the spread over zones, or raises the highest utilisation above that of the start.
void level_hosts(Packing& packing, const Layout& present, Movable movable);

}  // namespace witan::placement::planner
