// check_promotions(): checks copies whose prefixes all overlap, and which only mirrors write. The rule:
//
//   promoted  after a promotion has succeeded, no key of its copy changes, until a demotion runs
#pragma once

#include <string>
#include <vector>

#include "foundation/base/time.h"
#include "simulation/verify/truth.h"
#include "simulation/verify/violation.h"

namespace witan::verify {

struct FailoverHistory {
  struct Promotion {
    std::string copy;
    Instant begun;
    Instant ended;
  };
  struct Demotion {
    Instant begun;
    Instant ended = Instant::never();
  };

  std::vector<Promotion> promotions;  // that have succeeded
  std::vector<Demotion> demotions;    // with any outcome
};

std::vector<Violation> check_promotions(const Truth& truth, const FailoverHistory& history);

}  // namespace witan::verify
