// Worlds with lasting faults, of fixed seeds.
#include <gtest/gtest.h>

#include <cstdint>
#include <set>
#include <string>

#include "simulation/sim/lasting/faults.h"
#include "simulation/sim/lasting/world.h"

namespace witan::sim::lasting {

TEST(LastingFaults, EveryKindOfFaultIsDrawn) {
  std::set<std::string> drawn;
  Rng rng(1);
  for (int world = 0; world < 1000; ++world) drawn.insert(describe(draw_faults(rng).front()));
  constexpr size_t kOfPaths = size_t{4} * 4 * 2;  // kinds, patterns, and with or without the clients
  constexpr size_t kOfMachine = 6;
  EXPECT_EQ(drawn.size(), kOfMachine + kOfPaths);
}

TEST(LastingFaults, ProbesWriteThroughoutAWorld) {
  const Verdict verdict = World(draw_plan(1)).run();
  ASSERT_TRUE(verdict.violations.empty()) << verify::describe(verdict.violations.front());
  EXPECT_GT(verdict.counts.at("calls"), 1000u);
}

// A Consul client leaves one faulty member for another one, which has a stuck state and receives snapshots.
TEST(LastingFaults, MemberWithAStuckStateSendsClientsAwayDuringASnapshot) {
  const Verdict verdict = World(draw_plan(7700024)).run();
  EXPECT_TRUE(verdict.violations.empty()) << verify::describe(verdict.violations.front());
}

}  // namespace witan::sim::lasting
