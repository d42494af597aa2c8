// Worlds with restores, of fixed seeds.
#include <gtest/gtest.h>

#include <cstdint>
#include <map>
#include <string>

#include "simulation/sim/restores/world.h"

namespace witan::sim::restores {

TEST(Restores, LocksTokensAndWatchesHoldAcrossARestore) {
  std::map<std::string, uint64_t> counts;
  for (uint64_t seed = 1; seed <= 12; ++seed) {
    const Verdict verdict = World(draw_plan(seed)).run();
    ASSERT_TRUE(verdict.violations.empty()) << "seed " << seed << ": " << verify::describe(verdict.violations.front());
    for (const auto& [name, count] : verdict.counts) counts[name] += count;
  }
  for (const char* const name :
       {"fault: restored again", "fault: recovered", "fault: member killed after the restore", "holds that ended",
        "locks of etcd", "locks of ZooKeeper", "locks of Consul", "locks of the library"}) {
    EXPECT_GT(counts[name], 0u) << name;
  }
}

}  // namespace witan::sim::restores
