#include "foundation/env/testing/loop.h"

#include <gtest/gtest.h>

#include <memory>
#include <set>
#include <string>
#include <vector>

namespace witan::env::testing {
namespace {

class LoopTest : public ::testing::Test {
 protected:
  void run_for(Duration span) {
    const Instant end = scheduler_.now() + span;
    while (scheduler_.step(end)) {
    }
  }
  Task note(std::string what) {
    return [this, what = std::move(what)] { heard_ += what; };
  }
  // A task that records the world's time at which it runs.
  Task stamp() {
    return [this] { ran_.push_back(scheduler_.now()); };
  }

  Scheduler scheduler_{Rng(1), true};
  Clock clock_{scheduler_};
  Pause pause_;
  Loop loop_{scheduler_, clock_, pause_, Rng(2), Duration::zero()};
  std::string heard_;
  std::vector<Instant> ran_;
};

// ---- Order --------------------------------------------------------------------------------------

TEST_F(LoopTest, PostedTasksRunInOrderAndNeverInsideTheCall) {
  for (const char* what : {"a", "b", "c"}) loop_.post(note(what));
  loop_.post([this] {
    loop_.post(note("e"));
    heard_ += "d";
  });
  EXPECT_EQ(heard_, "");
  run_for(seconds(1));
  EXPECT_EQ(heard_, "abcde");
}

TEST_F(LoopTest, TimersRunInOrderAndNeverEarly) {
  const Instant start = loop_.now();
  loop_.call_at(start + milliseconds(20), note("b"));
  loop_.call_at(start + milliseconds(10), note("a"));
  loop_.call_at(start + milliseconds(20), note("c"));
  run_for(milliseconds(10) - Duration(1));
  EXPECT_EQ(heard_, "");
  run_for(milliseconds(5));
  EXPECT_EQ(heard_, "a");
  run_for(seconds(1));
  EXPECT_EQ(heard_, "abc");
}

TEST_F(LoopTest, ACancelledTimerDoesNotRun) {
  const env::TimerId id = loop_.call_at(loop_.now() + milliseconds(1), note("a"));
  loop_.call_at(loop_.now() + milliseconds(1), note("b"));
  loop_.cancel(id);
  loop_.cancel(id);
  loop_.cancel(0);
  run_for(seconds(1));
  EXPECT_EQ(heard_, "b");
}

// Real loops guarantee no order between timers and posted tasks, so the simulator produces both.
TEST_F(LoopTest, ADueTimerRunsBeforeOrAfterPostedTasks) {
  std::set<std::string> orders;
  for (int i = 0; i < 50; ++i) {
    heard_.clear();
    loop_.call_at(loop_.now(), note("t"));
    loop_.post(note("p"));
    run_for(milliseconds(1));
    orders.insert(heard_);
  }
  EXPECT_EQ(orders, (std::set<std::string>{"tp", "pt"}));
}

// ---- Clocks -------------------------------------------------------------------------------------

TEST_F(LoopTest, ADriftingClockMovesTimers) {
  clock_.set_drift(30'000);
  loop_.rearm();
  const Instant start = scheduler_.now();
  loop_.call_at(loop_.now() + seconds(103), stamp());
  run_for(seconds(99));
  EXPECT_TRUE(ran_.empty());
  run_for(seconds(2));
  ASSERT_EQ(ran_.size(), 1);
  EXPECT_NEAR(static_cast<double>((ran_[0] - start).count()), 100e9, 1e3);
}

TEST_F(LoopTest, AChangeOfDriftMovesPendingTimers) {
  const Instant start = scheduler_.now();
  loop_.call_at(loop_.now() + seconds(100), stamp());
  run_for(seconds(50));
  clock_.set_drift(-500'000);  // the rest takes twice as long
  loop_.rearm();
  run_for(seconds(99));
  EXPECT_TRUE(ran_.empty());
  run_for(seconds(2));
  ASSERT_EQ(ran_.size(), 1);
  EXPECT_NEAR(static_cast<double>((ran_[0] - start).count()), 150e9, 1e3);
}

TEST_F(LoopTest, AClockNeverRunsBackwards) {
  Instant last = clock_.now();
  for (const int64_t ppm : {30'000, -30'000, 0, -1, 1, 30'000}) {
    clock_.set_drift(ppm);
    EXPECT_GE(clock_.now(), last);
    run_for(Duration(1'234'567));
    EXPECT_GT(clock_.now(), last);
    last = clock_.now();
  }
}

TEST_F(LoopTest, SkewMovesTheWallClockOnly) {
  const Instant before = clock_.now();
  const WallTime wall = clock_.wall();
  clock_.set_skew(seconds(-3600));
  EXPECT_EQ(clock_.now(), before);
  EXPECT_EQ(clock_.wall().ms, wall.ms - 3'600'000);
}

// ---- Delays -------------------------------------------------------------------------------------

TEST_F(LoopTest, NothingRunsWhileTheProcessIsPaused) {
  const Instant over = scheduler_.now() + seconds(5);
  pause_.until(over);
  loop_.post(stamp());
  loop_.call_at(loop_.now() + seconds(1), stamp());
  run_for(seconds(5) - Duration(1));
  EXPECT_TRUE(ran_.empty());
  run_for(seconds(1));
  EXPECT_EQ(ran_, (std::vector<Instant>{over, over}));
}

TEST_F(LoopTest, TheEndOfAPauseRunsTasksAtOnce) {
  pause_.until(scheduler_.now() + seconds(5));
  loop_.post(stamp());
  run_for(seconds(1));
  pause_.end();
  loop_.rearm();
  const Instant end = scheduler_.now();
  run_for(seconds(1));
  EXPECT_EQ(ran_, std::vector<Instant>{end});
}

TEST_F(LoopTest, ABlockedLoopDoesNotDelayOthers) {
  Loop other(scheduler_, clock_, pause_, Rng(3), Duration::zero());
  const Instant start = scheduler_.now();
  loop_.block(seconds(2));
  loop_.block(seconds(1));
  loop_.post(stamp());
  other.post(note("other"));
  run_for(seconds(3) - Duration(1));
  EXPECT_EQ(heard_, "other");
  EXPECT_TRUE(ran_.empty());
  run_for(seconds(1));
  EXPECT_EQ(ran_, std::vector<Instant>{start + seconds(3)});
}

TEST_F(LoopTest, TasksTakeTime) {
  Loop slow(scheduler_, clock_, pause_, Rng(4), milliseconds(1));
  for (int i = 0; i < 100; ++i) slow.post(stamp());
  const Instant start = scheduler_.now();
  run_for(seconds(1));
  ASSERT_EQ(ran_.size(), 100);
  EXPECT_GT(ran_.back() - start, milliseconds(30));
  EXPECT_LT(ran_.back() - start, milliseconds(100));
}

TEST_F(LoopTest, AClosedLoopDestroysItsTasksAndIgnoresNewOnes) {
  auto owned = std::make_shared<int>(1);
  loop_.post([owned] {});
  loop_.call_at(loop_.now(), [owned] {});
  EXPECT_EQ(owned.use_count(), 3);
  loop_.close();
  EXPECT_EQ(owned.use_count(), 1) << "destroying a task destroys what it owns";
  loop_.post(note("a"));
  loop_.call_at(loop_.now(), note("b"));
  run_for(seconds(1));
  EXPECT_EQ(heard_, "");
}

// ---- Workers ------------------------------------------------------------------------------------

class WorkerTest : public LoopTest {
 protected:
  void run(const std::string& name) { worker_.run(note(name), note(name + "! ")); }

  DiskPace pace_{Rng(5), milliseconds(1)};
  Worker worker_{scheduler_, loop_, pause_, pace_};
};

TEST_F(WorkerTest, WorkRunsInOrderAndCompletesOnTheLoop) {
  const Instant start = scheduler_.now();
  worker_.run([] {}, stamp());
  run_for(seconds(1));
  ASSERT_EQ(ran_.size(), 1);
  EXPECT_GE(ran_[0] - start, milliseconds(1) / 4);
  for (const char* name : {"a", "b", "c"}) run(name);
  run_for(seconds(1));
  EXPECT_EQ(std::erase(heard_, ' '), 3);
  EXPECT_LT(heard_.find('a'), heard_.find('b'));
  EXPECT_LT(heard_.find("a!"), heard_.find("b!"));
  EXPECT_LT(heard_.find("b!"), heard_.find("c!"));
}

TEST_F(WorkerTest, AStalledDiskRunsNoWork) {
  const Instant over = scheduler_.now() + seconds(10);
  pace_.stall_until(over);
  run("a");
  worker_.run([] {}, stamp());
  run_for(seconds(10) - Duration(1));
  EXPECT_EQ(heard_, "") << "the work itself has not run either";
  run_for(seconds(1));
  EXPECT_EQ(heard_, "aa! ");
  EXPECT_EQ(ran_.size(), 1);
}

// Seed 253: a disk that was stalled or slow when all faults ended remained so for seconds.
TEST_F(WorkerTest, WorkInProgressEndsSoonAfterTheDiskRecovers) {
  pace_.stall_until(scheduler_.now() + seconds(10));
  run("a");
  run_for(seconds(1));
  EXPECT_EQ(heard_, "");
  pace_.stall_until(scheduler_.now());
  run_for(seconds(1));
  EXPECT_EQ(heard_, "aa! ");
  pace_.set_slowness(1'000'000);
  run("b");
  run_for(seconds(1));
  pace_.set_slowness(1);
  run_for(seconds(1));
  EXPECT_EQ(heard_, "aa! bb! ");
}

// The operating system may complete a write of a paused process, which learns of that only after the pause.
TEST_F(WorkerTest, NoWorkCompletesWhileTheProcessIsPaused) {
  run("a");
  run("b");
  pause_.until(scheduler_.now() + seconds(10));
  run_for(seconds(10) - Duration(1));
  EXPECT_EQ(heard_.find_first_of("!b"), std::string::npos) << "no other work begins";
  run_for(seconds(1));
  EXPECT_TRUE(heard_ == "aa! bb! " || heard_ == "aba! b! ") << heard_;
}

TEST_F(WorkerTest, ASlowDiskTakesLonger) {
  pace_.set_slowness(100);
  const Instant start = scheduler_.now();
  worker_.run([] {}, stamp());
  run_for(seconds(10));
  ASSERT_EQ(ran_.size(), 1);
  EXPECT_GE(ran_[0] - start, milliseconds(25));
}

TEST_F(WorkerTest, WaitingWorkIsDroppedWhenTheProcessEnds) {
  pace_.stall_until(scheduler_.now() + seconds(1));
  run("a");
  run("b");
  loop_.close();
  worker_.close();
  run_for(seconds(10));
  EXPECT_EQ(heard_, "");
  run("c");
  run_for(seconds(10));
  EXPECT_EQ(heard_, "");
}

}  // namespace
}  // namespace witan::env::testing
