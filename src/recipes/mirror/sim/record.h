// MirrorRecord: what the programs of a world have recorded of their mirrors. check() adds the stored checkpoints.
#pragma once

#include <cstdint>
#include <vector>

#include "recipes/mirror/verify/copies.h"
#include "recipes/mirror/verify/promotions.h"
#include "recipes/mirror/verify/writes.h"
#include "simulation/sim/recipe_history.h"

namespace witan::sim {

struct MirrorRecord final : RecipeHistory {
  MirrorRecord();
  std::vector<verify::Violation> check(const verify::Truth& truth) const override;
  // Whether the copy equals the source now, and has a checkpoint of a whole revision.
  bool is_complete(const verify::Truth& truth) const;

  verify::MirrorHistory history;
  verify::FailoverHistory failovers;
  verify::WriteHistory writes;  // its first side is the present source
  int64_t acknowledged = 0;     // the revision of the last change of the source that a writer knows
};

}  // namespace witan::sim
