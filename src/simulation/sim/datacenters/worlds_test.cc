// Worlds with two datacenters, of fixed seeds.
#include <gtest/gtest.h>

#include <cstdint>
#include <map>
#include <string>

#include "simulation/sim/datacenters/world.h"

namespace witan::sim::datacenters {

TEST(Datacenters, NoComponentGrantsARightAfterItsRevocation) {
  std::map<std::string, uint64_t> counts;
  for (uint64_t seed = 1; seed <= 9; ++seed) {
    const Verdict verdict = World(draw_plan(seed)).run();
    ASSERT_TRUE(verdict.violations.empty()) << "seed " << seed << ": " << verify::describe(verdict.violations.front());
    for (const auto& [name, count] : verdict.counts) counts[name] += count;
  }
  for (const char* const name :
       {"tokens deleted", "expiring tokens created", "roles deleted", "roles renamed", "intentions deleted",
        "fault: primary restored", "fault: link cut", "fault: agent cut off", "fault: proxy crashed",
        "reads refused at agents", "kept answers of agents", "forwarded reads granted at members",
        "refusals at proxies", "pings echoed", "replication tokens taken back"}) {
    EXPECT_GT(counts[name], 0u) << name;
  }
}

TEST(Datacenters, SeedDeterminesAllEventsDespiteKeysAndSignatures) {
  const Plan plan = draw_plan(1);
  const uint64_t first = World(plan).run().hash;
  EXPECT_EQ(World(plan).run().hash, first);
}

}  // namespace witan::sim::datacenters
