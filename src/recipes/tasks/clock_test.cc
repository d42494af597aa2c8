// Delays, backoffs, retentions and schedules while one wall clock is a year ahead or behind.
#include <gtest/gtest.h>

#include <string>

#include "recipes/tasks/testing/queue_fixture.h"

namespace witan::tasks::queue_test {

class WrongClockTest : public TaskQueueTest, public testing::WithParamInterface<int> {
 protected:
  Duration skew() const { return GetParam() * kYear; }
  // Expects that the condition becomes true within two seconds of `span` from now.
  template <class Predicate>
  void expect_after(Duration span, Predicate holds) {
    run(span - seconds(2));
    EXPECT_FALSE(holds());
    run(seconds(4));
    EXPECT_TRUE(holds());
  }
};
INSTANTIATE_TEST_SUITE_P(Years, WrongClockTest, testing::Values(1, -1));

TEST_P(WrongClockTest, DelayOfAProducerHoldsOverAChangeOfTheLeader) {
  TestWorker& first = add_quick_worker();
  run();
  add_quick_worker();
  run();
  client_.process.clock.set_skew(skew());
  submit({.id = "a", .delay = seconds(100)});
  run(seconds(50));
  crash(first);
  expect_after(seconds(50), [&] { return record("a").state == Done; });
}

TEST_P(WrongClockTest, BackoffAndRetentionOfAWorkerHold) {
  add_worker();
  run();
  TestWorker& wrong = add_worker(1, {"t"});
  wrong.set_skew(skew());
  submit({"a", "", {.tags = {"t"}, .backoff = seconds(10), .retention = seconds(100)}});
  run(seconds(3));
  wrong.finish("a", {Outcome::Kind::Failed, "no"});
  expect_after(seconds(10), [&] { return wrong.started.size() == 2; });
  wrong.finish("a");
  expect_after(seconds(100), [&] { return !exists("a"); });
}

TEST_P(WrongClockTest, JumpOfTheOnlyWorkersClockMovesNoRetention) {
  TestWorker& worker = add_quick_worker();
  submit({"a", "", {.retention = seconds(100)}});
  run();
  worker.set_skew(skew());
  expect_after(seconds(100), [&] { return !exists("a"); });
}

TEST_P(WrongClockTest, NewLeaderIsOutvotedByTheOtherWorkers) {
  TestWorker& first = add_quick_worker(9);
  run();
  TestWorker& wrong = add_quick_worker();
  wrong.set_skew(skew());
  run();
  add_quick_worker();
  add_quick_worker();
  submit({"a", "", {.retention = seconds(100)}});
  schedule("@every 10s");
  run(seconds(50));
  crash(first);
  expect_after(seconds(50), [&] { return !exists("a"); });
  ASSERT_TRUE(wrong.worker.leads());
  EXPECT_TRUE(exists(tick_id("s", Timetable::parse("@every 10s")->latest(loop_.wall() - seconds(2)))));
}

TEST_P(WrongClockTest, ScheduleKeepsItsPaceAndReturnsToTheRightTime) {
  TestWorker& worker = add_quick_worker();
  schedule("@every 10s");
  run(seconds(15));
  for (const Duration offset : {skew(), Duration::zero()}) {
    worker.set_skew(offset);
    run(seconds(10));
    worker.started.clear();
    run(seconds(30));
    ASSERT_EQ(worker.started.size(), 3U);
  }
  EXPECT_EQ(worker.started.back(), tick_id("s", Timetable::parse("@every 10s")->latest(loop_.wall())));
}

TEST_P(WrongClockTest, NewScheduleOfAProducerTicksFirstAtItsTime) {
  TestWorker& worker = add_quick_worker();
  run();
  client_.process.clock.set_skew(skew());
  schedule("@every 5m");
  const WallTime first = Timetable::parse("@every 5m")->next(loop_.wall());
  expect_after(first - loop_.wall(), [&] { return !worker.started.empty(); });
}

TEST(QueueClock, OfTwoClocksTheEarlierOneEndsStoredPeriodsAndTheOwnOneTicks) {
  const WallTime right = WallTime() + 50 * kYear;
  QueueClock clock;
  clock.set("other", ClockReading{right, Instant()});
  const Now now = clock.now(Instant(), right + kYear);
  EXPECT_EQ(now.wall, right + kYear);
  EXPECT_EQ(Deadline::of({right + seconds(5), seconds(60)}, Arrival::Listed, now).steady, Instant() + seconds(5));
  EXPECT_FALSE(now.is_confirmed);
  EXPECT_TRUE(clock.now(Instant(), right + seconds(9)).is_confirmed);
}

}  // namespace witan::tasks::queue_test
