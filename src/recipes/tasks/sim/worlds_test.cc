// Scenarios about task queues: worlds of fixed seeds, in which the deliberate bugs of the queue show.
#include <gtest/gtest.h>

#include <cstdint>
#include <initializer_list>
#include <string>

#include "simulation/sim/plan.h"
#include "simulation/sim/world.h"

namespace witan::sim::tasks_test {

// Expects that the worlds keep all rules, and that they have taken the path.
void run_worlds(std::initializer_list<uint64_t> seeds, const std::string& path) {
  uint64_t taken = 0;
  for (const uint64_t seed : seeds) {
    Verdict verdict = World(draw_recipe_plan(seed, Recipe::Tasks)).run();
    for (const verify::Violation& violation : verdict.violations) {
      ADD_FAILURE() << "seed " << seed << ": " << verify::describe(violation);
    }
    taken += verdict.counts[path];
  }
  EXPECT_GT(taken, 0U) << path;
}

TEST(TaskWorlds, AHandlerThatOutlivesItsClaimCompletesNothing) {
  run_worlds({1, 2}, "path: task handler outlived its claim");
}

TEST(TaskWorlds, ACrashSpendsAnAttempt) { run_worlds({3, 4}, "fault: task worker crashes"); }

TEST(TaskWorlds, ATaskOfACrashIsRetriedAlone) { run_worlds({5, 6}, "path: task retried alone"); }

}  // namespace witan::sim::tasks_test
