// PlacementWeights: places partitions by what they weigh (docs/learn/library/placement.md).
//
//   witan::PlacementWeights weights(placement);
//   weights.apply({.dimensions = {{{"disk_mb", 100, 50'000}, {"requests", 10, 8000}}}});
//   weights.apply({.weights = {{7, {{"disk_mb", 9000}, {"requests", 1200}}}}});
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "witan/export.h"
#include "witan/participant.h"
#include "witan/placement.h"
#include "witan/result.h"

namespace witan {

// Weights are 0 to 10^13, and capacities 1 to 10^13, in a unit that the program chooses.
struct Dimension {
  std::string name;      // 1 to 32 of a-z, 0-9, '_' and '-'
  int64_t weight = 1;    // of each replica of a partition that has no weight of its own in this dimension
  int64_t capacity = 0;  // of a participant that has no capacity of its own; must be set

  friend bool operator==(const Dimension&, const Dimension&) = default;
};

// A field without a value keeps the stored setting.
struct WeightChange {
  // All dimensions, 8 at most. Without dimensions, the planner evens the numbers of replicas.
  std::optional<std::vector<Dimension>> dimensions{};
  // Replicas move for evenness only if that changes a utilisation by more than this share of the mean; 1 to 100.
  std::optional<int> tolerance_percent{};
  // Replaces all weights of these partitions. A dimension that is left out has its default.
  std::map<int, DimensionAmounts> weights{};
};

struct ParticipantLoad {
  std::string id;
  DimensionAmounts used;  // by the replicas that the participant is meant to keep
  DimensionAmounts capacities;
  double utilisation = 0;  // the highest share of a capacity; above 1, the participant is overfull
};

struct WeightStatus {
  std::vector<Dimension> dimensions;
  int tolerance_percent = 0;
  std::map<int, DimensionAmounts> weights;    // of the partitions that have their own
  std::vector<ParticipantLoad> participants;  // by id
  std::vector<std::string> problems;          // as in PlacementPlan
};

struct WeightPlan {
  PlacementPlan plan;
  std::vector<ParticipantLoad> before;  // with the changed weights, but without the moves
  std::vector<ParticipantLoad> after;
};

// All functions fail as those of Placement if the placement does not exist or is unreadable.
class WITAN_API PlacementWeights {
 public:
  explicit PlacementWeights(Placement placement);

  // Stores the change, 100 partitions in a transaction; after an error of the servers, repeat the call. Weights that do
  // not fit are stored, too: they become problems of the status, and stop no replica. These errors change nothing:
  // Invalid for a limit, an unknown partition or dimension, or a placement with its own planner; Refused for the first
  // dimensions while a participant or controller runs with a library that knows no weights.
  Result<> apply(const WeightChange& change) const;
  // A dry run of apply(). This function and the next one read the whole placement.
  Result<WeightPlan> plan(const WeightChange& change) const;
  Result<WeightStatus> status() const;

 private:
  Placement placement_;
};

}  // namespace witan
