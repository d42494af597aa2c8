// TestLoop: a loop whose time advances only when the test says so. Posted tasks run in order, and before due timers.
// Other loops, workers and networks can share its virtual time.
#pragma once

#include <cstddef>
#include <memory>
#include <utility>
#include <vector>

#include "foundation/env/testing/loop.h"
#include "foundation/env/testing/scheduler.h"

namespace witan::env::testing {

// The virtual time of a unit test, in which nothing is random.
struct TestTime {
  Scheduler scheduler{Rng(1), /*permute=*/false};
  Clock clock{scheduler, /*exact=*/true};
  Pause pause;
  std::vector<std::shared_ptr<void>> kept;  // objects of TestLoop::make()
};

class TestLoop final : private TestTime, public Loop {
 public:
  TestLoop() : Loop(TestTime::scheduler, TestTime::clock, TestTime::pause) {}

  using TestTime::scheduler;
  // Creates an object that lives as long as this loop, because events of the scheduler refer to it.
  template <class T, class... Arguments>
  T& make(Arguments&&... arguments) {
    auto made = std::make_shared<T>(std::forward<Arguments>(arguments)...);
    kept.push_back(made);
    return *made;
  }

  // Runs one posted task. Returns false if there is none.
  bool step() { return run_posted(); }
  // Runs posted tasks until there are none. Timers do not run.
  void run() {
    while (step()) {
    }
  }
  // Advances the time by `span`. Runs all posted tasks, and the timers and events that are due by then.
  void run_for(Duration span) {
    const Instant end = now() + span;
    while (step_until(end)) {
    }
  }
  // Runs tasks, timers and events until `done` returns true, for at most `patience`. Returns whether it did.
  template <class Done>
  bool run_until(Done done, Duration patience = seconds(60)) {
    const Instant end = now() + patience;
    while (!done()) {
      if (!step_until(end)) return done();
    }
    return true;
  }

 private:
  // Runs one posted task or one event that is due by `end`. Without one, sets the time to `end` and returns false.
  bool step_until(Instant end) { return step() || scheduler.step(end); }
};

// A process of its own on the virtual time of a TestLoop, with one loop and one worker. If the process ends before the
// test, create it by TestLoop::make().
struct TestProcess {
  explicit TestProcess(Scheduler& scheduler)
      : clock(scheduler, /*exact=*/true), loop(scheduler, clock, pause), pace(Rng(1), Duration::zero()),
        worker(scheduler, loop, pause, pace) {}

  // Ends the process: its tasks are destroyed.
  void close() {
    loop.close();
    worker.close();
  }
  // A paused process runs no task.
  void set_paused(bool paused) {
    pause.end();
    if (paused) pause.until(Instant::never());
    loop.rearm();
  }

  Clock clock;
  Pause pause;
  Loop loop;
  DiskPace pace;  // work takes no time, unless the disk is stalled
  Worker worker;
};

}  // namespace witan::env::testing
