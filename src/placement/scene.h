// Scene: the input of the controller's decision for one partition: the participants that matter, with their replicas
// and their data. No I/O.
#pragma once

#include <cstdint>
#include <optional>

#include "placement/decision.h"
#include "placement/holders.h"
#include "placement/partition.h"
#include "placement/records.h"
#include "placement/roster.h"

namespace witan::placement {

struct Scene {
  Situation situation;
  Members members;                 // of each candidate
  std::optional<Holders> holders;  // the result of track_holders()
};

enum class TargetState : uint8_t {
  Planned,
  Planning,  // the target is about to change
  Frozen,    // the target is the owners
};

Scene make_scene(const Partition& partition, const Members& target, TargetState state, const Roster& roster,
                 const Definition& definition);

}  // namespace witan::placement
