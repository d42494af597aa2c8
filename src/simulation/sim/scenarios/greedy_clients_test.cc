// A world in which greedy clients are the only fault.

#include <gtest/gtest.h>

#include "simulation/sim/world.h"

namespace witan::sim::greedy_clients_test {

TEST(GreedyClients, ReachTheirQuotasAndCostOthersNoLease) {
  Plan plan;
  plan.seed = 1;
  plan.clients = {.kv = 1, .watchers = 1, .lease = 0, .lock = 0, .election = 0, .library = 3, .think = seconds(1)};
  plan.settings.read_slice = 1;
  const Verdict calm = World(plan).run();
  plan.clients.greedy = 2;
  const Verdict crowded = World(plan).run();
  for (const verify::Violation& violation : crowded.violations) ADD_FAILURE() << verify::describe(violation);
  EXPECT_GT(crowded.counts.at("fault: quota of a prefix filled"), 10U);
  EXPECT_EQ(crowded.counts.at("library: leases"), calm.counts.at("library: leases"));
}

}  // namespace witan::sim::greedy_clients_test
