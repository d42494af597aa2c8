// Worlds with pushes and followers, of fixed seeds.
#include <gtest/gtest.h>

#include <cstdint>

#include "simulation/sim/plan.h"
#include "simulation/sim/world.h"

namespace witan::sim::configuration_test {

// In most worlds a follower joins between the last answer to an offer and the activation.
TEST(Configuration, AFollowerThatJoinsJustBeforeTheActivationIsAsked) {
  uint64_t activated = 0;
  uint64_t temporary_errors = 0;
  for (const uint64_t seed : {1, 3, 4}) {
    Verdict verdict = World(draw_recipe_plan(seed, Recipe::Configuration)).run();
    for (const verify::Violation& violation : verdict.violations) ADD_FAILURE() << verify::describe(violation);
    activated += verdict.counts["pushes: activated"];
    temporary_errors += verdict.counts["path: temporary error of a parser"];
  }
  EXPECT_GT(activated, 0u);
  EXPECT_GT(temporary_errors, 0u);
}

}  // namespace witan::sim::configuration_test
