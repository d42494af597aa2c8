// Worlds of machines with a cluster file, of fixed seeds.
#include <cstdint>
#include <map>
#include <numeric>
#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "simulation/sim/machines/world.h"

namespace witan::sim::machines {

TEST(Machines, OneClusterRepairsItselfAndKeepsItsWrites) {
  std::map<std::string, uint64_t> counts;
  std::vector<uint64_t> seeds(16);
  std::iota(seeds.begin(), seeds.end(), 1);
  seeds.push_back(65);  // few worlds show the deliberate bug only-old-site-sees-both
  for (const uint64_t seed : seeds) {
    const Verdict verdict = World(draw_plan(seed)).run();
    ASSERT_TRUE(verdict.violations.empty()) << "seed " << seed << ": " << verify::describe(verdict.violations.front());
    for (const auto& [name, count] : verdict.counts) counts[name] += count;
  }
  for (const char* const name :
       {"fault: founder wiped", "fault: all moved", "fault: addresses swapped", "fault: member wiped",
        "fault: duplicate name", "fault: all founders wiped", "fault: all cloned", "fault: cloned in isolation",
        "fault: all disks lost later", "fault: all disks lost on the first day", "fault: drill",
        "fault: old majority returned", "fault: mistaken recovery", "shrunk", "grown"}) {
    EXPECT_GT(counts[name], 0u) << name;
  }
}

}  // namespace witan::sim::machines
