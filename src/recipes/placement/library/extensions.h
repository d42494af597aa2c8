// The parts that DataVersions and PlacementWeights share.
#pragma once

#include <functional>
#include <memory>

#include "client/library/engine.h"
#include "recipes/placement/library/survey.h"
#include "witan/placement.h"

namespace witan::library {

// The private state of a Placement.
struct PlacementAccess {
  // Errors: Invalid for a wrong name.
  static Result<PlacementAccess> of(const Placement& placement);
  Result<std::unique_ptr<PlacementSurvey>> survey() const { return PlacementSurvey::take(engine, keys); }

  std::shared_ptr<Engine> engine;
  placement::Keys keys;
};

// Errors: Refused if `next` switches an extension on while a program runs that would ignore the extension.
Result<> check_programs(const PlacementAccess& access, const placement::Extensions& present,
                        const placement::Extensions& next);

// Stores the definition with the result of `change`; again if someone else was faster. Errors: Invalid; as above;
// Refused if the change switches the comparison off while a partition waits or has skipped holders.
Result<> change_extensions(const PlacementAccess& access, const std::function<void(placement::Extensions&)>& change);

}  // namespace witan::library
