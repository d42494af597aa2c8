// PartitionView: converts the stored keys of one partition to the input of decide(). No I/O.
//
// A placement can have many participants, but only a few matter for one partition: its *candidates*. These are the
// participants of the planner's target, those that have a replica, the *holders* of the partition's data, and temporary
// *stand-ins* for absent participants. decision.h defines the other terms.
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

struct PartitionView {
  DecisionInput input;
  Members members;                 // members[i] is the participant of input.candidates[i]
  std::optional<Holders> holders;  // the record as it should be stored; none: a strict placement has lost the record
  Comparison comparison;           // of the holders' data versions
};

enum class TargetState : uint8_t {
  Planned,   // the target is the planner's current result
  Planning,  // the target is about to change
  Frozen,    // no data may move, so the present owners serve as the target
};

PartitionView make_partition_view(const ComparisonInput& input, TargetState state);

}  // namespace witan::placement
