#include "foundation/env/turns.h"

#include <deque>
#include <memory>
#include <string>

#include <gtest/gtest.h>

namespace witan::env {
namespace {

// Runs posted tasks one at a time. There are no timers.
class TaskLoop final : public Loop {
 public:
  Instant now() const override { return time; }
  WallTime wall() const override { return {}; }
  void post(Task task) override { tasks_.push_back(std::move(task)); }
  TimerId call_at(Instant /*when*/, Task /*task*/) override { return 0; }
  void cancel(TimerId /*id*/) override {}

  // Returns false if no task was posted.
  bool run_one() {
    if (tasks_.empty()) return false;
    const auto task = std::make_unique<Task>(std::move(tasks_.front()));
    tasks_.pop_front();
    (*task)();
    return true;
  }
  size_t posted() const { return tasks_.size(); }

  Instant time;

 private:
  std::deque<Task> tasks_;
};

TEST(Turns, WorkGetsAThirdOfABusyLoop) {
  TaskLoop loop;
  Turns turns(loop);
  int slices = 0;
  turns.add([&] {
    ++slices;
    loop.time = loop.time + milliseconds(1);
    return false;
  });
  loop.time = loop.time + milliseconds(10);
  loop.run_one();
  EXPECT_EQ(slices, 5);
  loop.run_one();
  EXPECT_EQ(slices, 6);
}

TEST(Turns, PiecesOfWorkAlternateOneSliceATurn) {
  TaskLoop loop;
  Turns turns(loop);
  std::string order;
  turns.add([&order] {
    order += 'a';
    return order.size() == 4;
  });
  turns.add([&order] {
    order += 'b';
    return true;
  });
  EXPECT_EQ(order, "") << "a slice ran inside add()";
  EXPECT_EQ(loop.posted(), 1u);
  while (loop.run_one()) EXPECT_LE(loop.posted(), 1u);
  EXPECT_EQ(order, "abaa");
  EXPECT_EQ(turns.size(), 0u);
}

TEST(Turns, CancelledWorkRunsItsTaskInsteadOfFurtherSlices) {
  TaskLoop loop;
  Turns turns(loop);
  int slices = 0;
  int cancelled = 0;
  turns.add([&slices] { return ++slices > 10; }, [&cancelled] { ++cancelled; });
  turns.add([&slices] { return ++slices > 10; });
  loop.run_one();
  turns.cancel_all();
  EXPECT_EQ(cancelled, 1);
  // The turn that was scheduled before the cancellation runs the new work, and no second one is scheduled.
  turns.add([&slices] { return ++slices == 2; });
  EXPECT_EQ(loop.posted(), 1u);
  while (loop.run_one()) {
  }
  EXPECT_EQ(slices, 2);
}

TEST(Turns, DestructionDropsUnfinishedWork) {
  TaskLoop loop;
  int slices = 0;
  {
    Turns turns(loop);
    turns.add([&slices] { return ++slices > 10; });
  }
  while (loop.run_one()) {
  }
  EXPECT_EQ(slices, 0);
}

TEST(OncePerTurn, SchedulesShareOneRunUntilTheTaskHasRun) {
  TaskLoop loop;
  int runs = 0;
  OncePerTurn once(loop, [&runs] { ++runs; });
  once.schedule();
  once.schedule();
  EXPECT_TRUE(once.scheduled());
  while (loop.run_one()) {
  }
  EXPECT_EQ(runs, 1);
  once.schedule();
  while (loop.run_one()) {
  }
  EXPECT_EQ(runs, 2);
}

}  // namespace
}  // namespace witan::env
