#include "simulation/sim/plan.h"

#include <gtest/gtest.h>

#include <cstdint>

namespace witan::sim {
namespace {

// A seed in a bug report is useless if it draws another world. If a new parameter is added, only its own words may
// change here.
TEST(Plan, SeedsDrawTheSameWorldsAsBefore) {
  EXPECT_EQ(describe(draw_plan(25)),
            "5 members, election 2000 ms, snapshot every 200 keeping 500, segments 65536, appends of 1 x4, tail "
            "20000, reads of 1, compaction 3 s, history 1073741824, lease ends of 1 keys, 1 loops, task 0.005 ms, "
            "disk 0.3 ms, network 0.02-0.06 ms late 50/1000 buffer 262144 chunk 5000; clients: 3 kv of which 0 only "
            "read, 4 watch, 2 lease, 3 lock, 2 election, 3 keys, 3 node and 2 node lock (tick 1000 ms, 3 nodes), "
            "think 80 ms, values 50; faults/100s: power 2 kill 11 restart 11 pause 0 partition 0 cut 0 stall 0 "
            "slownet 0 clock 4 slowdisk 0 stalldisk 0 full 0 rot 1 slowapply 20 members 10 transfer 0 compact 28 "
            "reconnect 12 churn 0 old copy 1 strangers 0 replacement 24 hasty removal 0 client pause 0 "
            "client partition 0 client clock 0; 0 deaf and 0 greedy clients, 0 clients with the library");
  EXPECT_EQ(describe(draw_plan(14)),
            "5 members, election 1000 ms, snapshot every 100000 keeping 0, segments 4096, appends of 1 x1, tail "
            "20000, reads of 4096, compaction 3 s, history 20000, lease ends of 0 keys, 2 loops, task 0 ms, disk 0.3 "
            "ms, network 0.2-0.6 ms late 50/1000 buffer 262144 chunk 100; clients: 8 kv of which 4 only read, 1 "
            "watch, 0 lease, 0 lock, 1 election, 3 keys, 3 node and 0 node lock (tick 500 ms, 4 nodes), think 10 ms, "
            "values 3000; faults/100s: power 0 kill 0 restart 0 pause 0 partition 0 cut 0 stall 0 slownet 0 clock 0 "
            "slowdisk 0 stalldisk 0 full 0 rot 0 slowapply 0 members 0 transfer 60 compact 0 reconnect 0 churn 100 "
            "old copy 0 strangers 0 replacement 0 hasty removal 0 client pause 0 client partition 0 client clock 0; "
            "0 deaf and 0 greedy clients, 0 clients with the library");
}

TEST(Plan, ValuesFitIntoTheBuffersOfTheNetwork) {
  for (uint64_t seed = 1; seed <= 200; ++seed) {
    const Plan plan = draw_plan(seed);
    EXPECT_LE(plan.clients.value_bytes, plan.network.buffer_bytes / 10) << describe(plan);
  }
}

TEST(Plan, WorldsWithOnlyLeaderChurnHaveNoOtherFaults) {
  int found = 0;
  for (uint64_t seed = 1; seed <= 200; ++seed) {
    const Plan plan = draw_plan(seed);
    if (!plan.only_leader_churn) continue;
    ++found;
    EXPECT_GT(plan.members, 1u);
    EXPECT_GT(plan.faults.leader_churn, 0);
    const FaultRates& faults = plan.faults;
    EXPECT_EQ(faults.power_loss + faults.kill + faults.partition + faults.stranger + faults.replacement, 0);
  }
  EXPECT_GT(found, 0);
}

}  // namespace
}  // namespace witan::sim
