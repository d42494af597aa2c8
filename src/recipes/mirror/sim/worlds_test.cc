// Worlds with competing mirrors, of fixed seeds.
#include <gtest/gtest.h>

#include <cstdint>

#include "simulation/sim/plan.h"
#include "simulation/sim/world.h"

namespace witan::sim::mirror_test {

// In most worlds a mirror takes over with a backlog, and knows a revision of the source that it has not copied.
TEST(Mirror, ACheckpointNamesOnlyARevisionThatTheCopyHas) {
  uint64_t changes = 0;
  for (const uint64_t seed : {1, 2, 3}) {
    Verdict verdict = World(draw_recipe_plan(seed, Recipe::Mirror)).run();
    for (const verify::Violation& violation : verdict.violations) ADD_FAILURE() << verify::describe(violation);
    changes += verdict.counts["changes mirrored"];
  }
  EXPECT_GT(changes, 0u);
}

TEST(Mirror, APromotionProtectsItsKeysFromMirrorsOfAnyPrefix) {
  uint64_t promotions = 0;
  for (const uint64_t seed : {4, 6}) {
    Verdict verdict = World(draw_recipe_plan(seed, Recipe::Mirror)).run();
    for (const verify::Violation& violation : verdict.violations) ADD_FAILURE() << verify::describe(violation);
    promotions += verdict.counts["promotions"];
  }
  EXPECT_GT(promotions, 0u);
}

TEST(Mirror, NoValueOfAnApplicationIsDestroyed) {
  uint64_t conflicts = 0;
  for (const uint64_t seed : {5, 7}) {
    Verdict verdict = World(draw_recipe_plan(seed, Recipe::Mirror)).run();
    for (const verify::Violation& violation : verdict.violations) ADD_FAILURE() << verify::describe(violation);
    conflicts += verdict.counts["values set aside"];
  }
  EXPECT_GT(conflicts, 0u);
}

}  // namespace witan::sim::mirror_test
