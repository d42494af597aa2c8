#include "core/node/state/backup_age.h"

#include <gtest/gtest.h>
#include <algorithm>
#include <cstdint>

namespace witan::node {
namespace {

class BackupAgeTest : public ::testing::Test {
 protected:
  // Stamps advance at half the pace while they are ahead (core C4).
  void pass(int64_t ms) {
    at.now = at.now + milliseconds(ms);
    at.wall.ms += ms;
    at.stamp.ms = std::max(at.wall.ms, at.stamp.ms + ms / 2);
    age.observe(at);
  }
  void step_clock(int64_t ms) {
    at.wall.ms += ms;
    pass(0);
  }
  void note(WallTime time) {
    at.covered = std::max(at.covered, time);
    age.on_note(time, false, at);
  }

  BackupAge age;
  BackupAge::Readings at{.covered = {}, .stamp = {1'000'000}, .wall = {1'000'000}, .now = {}};
};

TEST_F(BackupAgeTest, RisesAndFallsAfterANoteFromTheFuture) {
  step_clock(7'200'000);
  note(at.wall);
  step_clock(-7'200'000);
  pass(12'000);
  EXPECT_EQ(age.age_ms(at), 12'000);
  note(at.wall);
  pass(1000);
  EXPECT_EQ(age.age_ms(at), 1000);
}

TEST_F(BackupAgeTest, IgnoresAPassingStepAndAnOlderBackup) {
  note(at.wall);
  step_clock(7'200'000);
  step_clock(-7'200'000);
  pass(1000);
  note({at.wall.ms - 60'000});
  EXPECT_EQ(age.age_ms(at), 1000);
}

TEST_F(BackupAgeTest, ARestartDoesNotMakeANoteFromTheFutureFresh) {
  step_clock(7'200'000);
  note(at.wall);
  step_clock(-7'200'000);
  pass(60'000);
  age = {};
  EXPECT_GE(age.age_ms(at), 30'000);
  age.on_note(at.covered, true, at);
  EXPECT_GE(age.age_ms(at), 30'000);
}

}  // namespace
}  // namespace witan::node
