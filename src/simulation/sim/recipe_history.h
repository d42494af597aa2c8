// RecipeHistory: what the programs of a world have recorded of one recipe of the client library, with its checkers.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "foundation/base/time.h"
#include "simulation/verify/truth.h"
#include "simulation/verify/violation.h"

namespace witan::sim {

class RecipeHistory {
 public:
  virtual ~RecipeHistory() = default;
  // Called once, after the world has come to rest.
  virtual std::vector<verify::Violation> check(const verify::Truth& truth) const = 0;

  std::map<std::string, uint64_t> counts;  // of operations and rare paths, for the summary of ./dev sim
  std::map<int64_t, Instant> lease_ends;   // by lease; the world sets them before check()
};

}  // namespace witan::sim
