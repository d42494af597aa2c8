// The planner: a pure function from the hosts and the present layout to the next layout (rule P2).
// The numbered rules are in docs/internals/guarantees/placement.md.
#pragma once

#include <cstddef>
#include <cstdint>
#include <limits>
#include <string>
#include <vector>

#include "recipes/placement/layout.h"
#include "recipes/placement/weights.h"

namespace witan::placement {

// A participant, as the planner sees it.
struct Host {
  static constexpr uint32_t kUnlimited = std::numeric_limits<uint32_t>::max();

  std::string id;
  std::string zone{};   // empty: a zone of its own
  uint32_t weight = 1;  // 1 to 10,000
  uint32_t capacity = kUnlimited;
  std::vector<std::string> tags{};
  bool gone = false;  // gets no replica; listed only so that a move can name its source
  // With dimensions, which replace `weight`:
  Amounts capacities{};
  Amounts reserved{};  // by the partitions that the planner does not see
};

struct RowWeights {
  PartitionId partition = 0;  // the number that messages use
  Amounts amounts{};          // of each replica
};

struct PlanInput {
  size_t replicas = 1;  // 1 to 16
  bool has_primary = true;
  std::vector<uint32_t> bounds{
      1};  // with has_primary: of the states with a bound, which take the first places of a row
  std::vector<std::string> tags{};  // a host needs all of them
  std::vector<Host> hosts{};        // by id
  // Has the number of partitions, which may be 0. A row has no host twice, and can be longer than `replicas`.
  Layout present{};
  std::vector<Dimension> dimensions{};  // if there are any, weighted_planner.h describes the plan
  int64_t tolerance_percent = 0;
  std::vector<RowWeights> weights{};  // with dimensions: for each row
};

struct Plan {
  Layout layout;  // of the width PlanInput::replicas
  size_t unplaced = 0;
  std::string problem;  // why `unplaced` replicas have no host, and what to do; empty if there are none
};

// The priorities, in order:
//   1. one replica of a partition on a host; tags; capacity; distinct zones, or with too few zones an even spread;
//   2. as many replicas as possible, and no partition with two less than another;
//   3. even replicas: each host has its share by weight, rounded up or down; the part of a share that a capacity or a
//      zone does not allow goes to the other hosts;
//   4. the fewest new replicas;
//   5. primaries as even by weight as these replicas allow;
//   6. the fewest primaries on new replicas, and then the fewest changes of primaries.
// Each further place of a state with a bound is then filled as the first one, from the remaining replicas.
// There are enough zones if the hosts that can take a replica are in at least `replicas` zones. Apart from the primary,
// the replicas that stay keep their order, and new replicas follow them.
// The result is its own plan: planning it again changes nothing.
Plan plan(const PlanInput& input);

// Returns the first of input.tags that the host lacks, or null.
const std::string* missing_tag(const PlanInput& input, const Host& host);

}  // namespace witan::placement
