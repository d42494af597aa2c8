// Scenarios with clients that send many requests and read no answer.
#include <gtest/gtest.h>

#include "simulation/sim/testing/scenario.h"

namespace witan::sim {
namespace {

TEST(DeafClients, MemoryForEachClientIsBoundedAndOthersAreServed) {  // core P5
  Scenario world(1, [](Plan& plan) {
    plan.clients.deaf = 4;
    plan.clients.kv = plan.clients.watchers = plan.clients.lease = plan.clients.lock = plan.clients.election = 0;
  });
  Client client = world.client(1);
  for (int i = 0; i < 20; ++i) client.put("big/" + std::to_string(i), std::string(1000, 'x')).expect_ok();
  Session session = world.session({1}, seconds(4));
  session.create(std::string(kZnodeRoot), true).expect_ok();
  world.world().make_workloads();
  for (const auto& workload : world.world().workloads()) workload->start();
  for (int i = 0; i < 100; ++i) {
    world.run_for(milliseconds(200));
    client.put("a", std::to_string(i)).expect_ok();
    world.world().check_backlogs();
  }
  EXPECT_GT(world.world().most_backlog(), size_t{1} << 20) << "the clients read answers or requested too little";
  session.exists(std::string(kZnodeRoot)).expect_ok();
  for (const auto& workload : world.world().workloads()) workload->stop();
}

}  // namespace
}  // namespace witan::sim
