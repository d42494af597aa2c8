// Scenarios about access control: worlds of fixed seeds.
#include <gtest/gtest.h>

#include <cstdint>
#include <map>
#include <string>

#include "simulation/sim/plan.h"
#include "simulation/sim/world.h"

namespace witan::sim::access_test {

TEST(AccessWorlds, NoWriteReadOrEventHappensWithoutItsRight) {
  std::map<std::string, uint64_t> counts;
  for (uint64_t seed = 1; seed <= 4; ++seed) {
    const Verdict verdict = World(draw_access_plan(seed)).run();
    for (const verify::Violation& violation : verdict.violations) {
      ADD_FAILURE() << "seed " << seed << ": " << verify::describe(violation);
    }
    for (const auto& [what, number] : verdict.counts) counts[what] += number;
  }
  for (const char* const what :
       {"access: writes allowed", "access: reads allowed", "access: events", "access: znode events",
        "access: znode requests allowed", "access: calls denied", "access: tokens rejected",
        "access: RoleRevokePermission", "path: an open watch lost its right"}) {
    EXPECT_GT(counts[what], 0U) << what;
  }
}

}  // namespace witan::sim::access_test
