// Scene: the input of the controller's decision for one partition: the participants that matter, with their replicas
// and their data. No I/O.
#pragma once

#include <cstdint>
#include <optional>

#include "recipes/placement/comparison.h"
#include "recipes/placement/decision.h"
#include "recipes/placement/holders.h"
#include "recipes/placement/participant_table.h"
#include "recipes/placement/partition.h"
#include "recipes/placement/records.h"

namespace witan::placement {

struct Scene {
  Situation situation;
  Members members;                 // of each candidate
  std::optional<Holders> holders;  // the result of track_holders() and compare_versions()
  Comparison comparison;
};

enum class TargetState : uint8_t {
  Planned,
  Planning,  // the target is about to change
  Frozen,    // the target is the owners
};

Scene make_scene(const ComparisonInput& input, TargetState state);

}  // namespace witan::placement
