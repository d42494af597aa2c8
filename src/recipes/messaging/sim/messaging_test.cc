// Worlds of messengers with the faults that their rules are about.
#include <gtest/gtest.h>

#include <cstdint>
#include <map>
#include <string>

#include "simulation/sim/world.h"

namespace witan::sim::messaging_test {

// Runs the worlds of two seeds, which must keep all rules. Returns the sums of their counts.
template <class Adjust>
std::map<std::string, uint64_t> run_worlds(Adjust adjust) {
  std::map<std::string, uint64_t> counts;
  for (const uint64_t seed : {1, 2}) {
    Plan plan = draw_recipe_plan(seed, Recipe::Messages);
    plan.members = 3;
    plan.fault_period = seconds(20);
    plan.faults = {};
    adjust(plan.faults);
    const Verdict verdict = World(plan).run();
    for (const verify::Violation& violation : verdict.violations) ADD_FAILURE() << verify::describe(violation);
    for (const auto& [what, number] : verdict.counts) counts[what] += number;
  }
  return counts;
}

TEST(Messages, CallsRunOnceWhileConnectionsBreakAndLeadersChange) {
  auto counts = run_worlds([](FaultRates& faults) {
    faults.stream_cut = 60;
    faults.partition = 20;
    faults.leader_transfer = 20;
  });
  EXPECT_GT(counts["messages: calls unknown"], 0u);
  EXPECT_GT(counts["messages: calls answered"], 100u);
}

TEST(Messages, AMemberThatIsCutOffDuringACompactionGetsAGap) {
  auto counts = run_worlds([](FaultRates& faults) {
    faults.client_partition = 40;
    faults.client_pause = 10;
    faults.compaction = 100;
  });
  EXPECT_GT(counts["messages: gaps"], 0u);
  EXPECT_GT(counts["messages: calls answered without a lease"], 0u);
}

}  // namespace witan::sim::messaging_test
