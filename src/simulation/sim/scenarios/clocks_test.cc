// Scenarios: wall clocks that are wrong by hours or years (core C4).
#include <gtest/gtest.h>

#include "simulation/sim/testing/scenario.h"

namespace witan::sim {
namespace {

constexpr Duration kHour = seconds(3600);
constexpr Duration kYear = kHour * 24 * 365;

void set_clock(Scenario& world, MachineId machine, Duration skew) { world.member(machine).clock().set_skew(skew); }

// The leader's clock is ahead while it writes, and is then corrected. Writes must continue at once, through every
// member and with every leader.
TEST(Clocks, WritesContinueAfterALeadersClockIsSetBack) {
  for (const Duration ahead : {kHour, 30 * kYear}) {
    Scenario world;
    const MachineId wrong = world.leader();
    set_clock(world, wrong, ahead);
    world.client(wrong).put("a", "ahead").expect_ok();
    set_clock(world, wrong, seconds(0));
    for (const MachineId leader : world.world().members()) {
      world.transfer_leadership(leader);
      const uint64_t term = world.world().observer().term();
      for (const MachineId member : world.world().members()) world.client(member).put("a", "right again").expect_ok();
      EXPECT_EQ(world.world().observer().term(), term) << "the leader must not step down because of its clock";
    }
  }
}

// All clocks follow one time source that is wrong and then corrected.
TEST(Clocks, WritesContinueAfterAllClocksAreSetBack) {
  for (const Duration ahead : {kHour, 30 * kYear}) {
    Scenario world;
    for (const MachineId member : world.world().members()) set_clock(world, member, ahead);
    world.client(world.leader()).put("a", "ahead").expect_ok();
    world.run_for(seconds(1));
    for (const MachineId member : world.world().members()) set_clock(world, member, seconds(0));
    const uint64_t term = world.world().observer().term();
    for (int i = 0; i < 5; ++i) {
      for (const MachineId member : world.world().members()) world.client(member).put("a", "right again").expect_ok();
      world.run_for(seconds(1));
    }
    EXPECT_EQ(world.world().observer().term(), term) << "the leader must not step down because of its clock";
    world.lose_all_power();
    world.client(world.follower()).put("a", "after a restart").expect_ok();
  }
}

// A leader with a wrong clock learns the time from the votes that it gets, before it stamps its first entry.
TEST(Clocks, OneWrongClockDoesNotChangeTheStamps) {
  for (const Duration skew : {kHour, -kHour, 30 * kYear, -30 * kYear}) {
    Scenario world;
    const MachineId wrong = world.follower();
    set_clock(world, wrong, skew);
    world.transfer_leadership(wrong);
    for (const MachineId member : world.world().members()) world.client(member).put("a", "1").expect_ok();
    EXPECT_LT(world.world().observer().stamps_ahead_ms(), 2000);
    // The same after a restart of the whole cluster, when no member knows the clock of another.
    world.lose_all_power();
    world.transfer_leadership(wrong);
    world.client(wrong).put("a", "2").expect_ok();
    EXPECT_LT(world.world().observer().stamps_ahead_ms(), 2000);
  }
}

}  // namespace
}  // namespace witan::sim
