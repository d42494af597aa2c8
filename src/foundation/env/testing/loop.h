// Loops and workers of a simulated process: they run on a scheduler's virtual time instead of threads. A process can be
// paused as a whole, a loop can be slow, and a clock can drift. When the process ends, its tasks are destroyed. Loops
// and workers must live as long as the scheduler runs, because its events refer to them.
#pragma once

#include <algorithm>
#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "foundation/base/rng.h"
#include "foundation/env/loop.h"
#include "foundation/env/testing/scheduler.h"
#include "foundation/env/testing/task_queue.h"

namespace witan::env::testing {

class Loop;

// The clock of a machine. It can run faster or slower than the world's clock, and its wall time can be wrong.
class Clock {
 public:
  // `exact`: the clock never drifts, and its timers run at their exact time. Timers of other clocks run up to 1 ns
  // late, because world() rounds.
  explicit Clock(const Scheduler& scheduler, bool exact = false)
      : scheduler_(scheduler), exact_(exact), since_(scheduler.now()), shown_(since_) {}

  Instant now() const { return local(scheduler_.now()); }
  WallTime wall() const { return WallTime{kEpochMs + now().ns / 1'000'000 + skew_ms_}; }
  // The time of the world's clock when this clock shows `local`.
  Instant world(Instant local) const;
  // Sets the drift from now on, in microseconds per second. Not for exact clocks.
  void set_drift(int64_t ppm);
  void set_skew(Duration skew) {
    skew_ms_ = std::chrono::duration_cast<milliseconds>(skew).count();
    most_ahead_ms_ = std::max(most_ahead_ms_, skew_ms_);
  }
  // The largest skew so far, without the drift; never below 0.
  int64_t most_ahead_ms() const { return most_ahead_ms_; }
  static WallTime right(Instant world) { return WallTime{kEpochMs + world.ns / 1'000'000}; }

 private:
  static constexpr int64_t kEpochMs = 1'700'000'000'000;
  Instant local(Instant world) const;

  const Scheduler& scheduler_;
  const bool exact_;
  Instant since_;  // world time at which the drift was set
  Instant shown_;  // time of this clock at `since_`
  int64_t ppm_ = 0;
  int64_t skew_ms_ = 0;
  int64_t most_ahead_ms_ = 0;
};

// The pause of one process, shared by its loops and workers.
class Pause {
 public:
  void until(Instant when) { until_ = std::max(until_, when); }
  void end() { until_ = Instant{0}; }
  Instant over() const { return until_; }

 private:
  Instant until_{0};
};

class Loop : public env::Loop {
 public:
  // `cost`: the longest duration of a task.
  Loop(Scheduler& scheduler, const Clock& clock, const Pause& pause, Rng rng, Duration cost)
      : scheduler_(scheduler), clock_(clock), pause_(pause), rng_(std::move(rng)), cost_(cost) {}
  // A loop without randomness: tasks take no time, and posted tasks run before due timers. With an Rng, a due timer
  // runs before or after them.
  Loop(Scheduler& scheduler, const Clock& clock, const Pause& pause)
      : scheduler_(scheduler), clock_(clock), pause_(pause), cost_(0) {}
  ~Loop() override { close(); }

  Instant now() const override { return clock_.now(); }
  WallTime wall() const override { return clock_.wall(); }
  void post(Task task) override;
  // Holds `task` for as long as the contract allows.
  void post_quietly(Task task) override;
  env::TimerId call_at(Instant when, Task task) override;
  void cancel(env::TimerId id) override { tasks_.cancel(id); }

  // Destroys all tasks and ignores later ones, because the process has ended.
  void close();
  bool closed() const { return closed_; }
  // Runs no task for `span`, as if a task took that long.
  void block(Duration span);
  // Delays each task that is posted from now on by `lag`, as on a busy loop.
  void set_lag(Duration lag) { lag_ = lag; }
  // Must be called after a change of the clock's drift or of the pause, because both affect when the next task runs.
  void rearm();

  size_t timers() const { return tasks_.timers(); }
  // Number of posted tasks that have run.
  size_t turns() const { return turns_; }

 protected:
  // Runs one posted task at once. Returns false if there is none.
  bool run_posted();

 private:
  Instant next() const;  // in world time
  void wake(Instant when);
  void release_quiet();
  void enqueue(Task task);
  void run_one();
  void run_task(Task task);

  Scheduler& scheduler_;
  const Clock& clock_;
  const Pause& pause_;
  std::optional<Rng> rng_;  // nullopt: nothing is random
  const Duration cost_;
  Duration lag_{0};
  TaskQueue tasks_;          // timers are in the time of this clock
  std::vector<Task> quiet_;  // posted quietly, after all of tasks_
  size_t turns_ = 0;
  Instant busy_until_{0};
  std::vector<Instant> armed_;  // scheduled wake-ups, the latest first
  bool running_ = false;
  bool closed_ = false;
};

class Worker;

// The speed of a machine's disk, and its stalls.
class DiskPace {
 public:
  DiskPace(Rng rng, Duration typical) : rng_(std::move(rng)), typical_(typical) {}
  // Draws the duration of one operation. One in 50 takes ten times as long.
  Duration draw();
  // No operation completes before `when`. A `when` earlier than the present one also applies to the operations in
  // progress.
  void stall_until(Instant when);
  Instant stalled_until() const { return stalled_until_; }
  // A lower factor also speeds up the operations in progress.
  void set_slowness(int64_t factor);
  bool coin() { return rng_.chance(1, 2); }

 private:
  friend class Worker;
  void hurry();

  std::vector<Worker*> workers_;  // workers of this disk
  Rng rng_;
  const Duration typical_;
  int64_t factor_ = 1;
  Instant stalled_until_{0};
};

class Worker final : public env::Worker {
 public:
  Worker(Scheduler& scheduler, Loop& loop, const Pause& pause, DiskPace& pace);
  ~Worker() override;
  Worker(const Worker&) = delete;
  Worker& operator=(const Worker&) = delete;
  void run(Task work, Task done) override;
  // Destroys the waiting work, because the process has ended.
  void close() { waiting_.clear(); }

 private:
  friend class DiskPace;
  void start();
  void end_at(Instant when);
  void finish();
  void hurry();

  Scheduler& scheduler_;
  Loop& loop_;
  const Pause& pause_;
  DiskPace& pace_;
  std::deque<std::pair<Task, Task>> waiting_;
  bool busy_ = false;
  bool worked_ = false;  // the current work has run, but its completion is not posted yet
  Instant ends_;         // when the current work completes
  std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);
};

}  // namespace witan::env::testing
