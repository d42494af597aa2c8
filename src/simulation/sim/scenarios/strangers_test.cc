// Scenarios with processes that are not members and connect to the peer port.
#include <gtest/gtest.h>

#include "simulation/sim/testing/scenario.h"

namespace witan::sim {
namespace {

// Without this rule, a single vote request with the highest possible term prevented all later elections.
TEST(Strangers, AnImplausibleTermIsNotAdopted) {  // core M10
  Scenario world;
  const MachineId leader = world.leader();
  Client client = world.client(leader);
  client.put("a", "1").expect_ok();
  const uint64_t term = world.world().observer().highest_term();
  for (const MachineId member : world.world().members()) {
    for (const uint64_t claimed : {UINT64_MAX, uint64_t{1} << 40}) {
      world.world().strangers().claim_term(member, MemberId(4711), raft::Term(claimed));
    }
  }
  world.run_for(seconds(5));
  EXPECT_EQ(world.leader(), leader);
  EXPECT_EQ(world.world().observer().highest_term(), term);
  world.member(leader).kill();
  const MachineId next = world.wait_for_other_leader(leader);
  world.client(next).put("a", "2").expect_ok();
}

// If the members share a cluster key, they ignore all other connections, even with the messages of a member.
TEST(Strangers, NoConnectionWithoutTheClusterKeyIsAnswered) {  // core M6
  Scenario world(3, [](Plan& plan) { plan.cluster_key = true; });
  const MachineId leader = world.leader();
  const MachineId follower = world.follower();
  const uint64_t term = world.world().observer().highest_term();
  Client client = world.client(leader);
  for (int i = 0; i < 100; ++i) {
    world.world().strangers().visit(i % 2 == 0 ? leader : follower);
    // A plausible term, with the id of a present member.
    const MemberId member(world.member(i % 2 == 0 ? follower : leader).id());
    world.world().strangers().claim_term(i % 2 == 0 ? leader : follower, member, raft::Term(term + 5));
    client.put("a", std::to_string(i)).expect_ok();
  }
  EXPECT_EQ(world.leader(), leader);
  EXPECT_EQ(world.world().observer().highest_term(), term);
}

}  // namespace
}  // namespace witan::sim
