// TaskQueue: the posted tasks and the timers of a simulated loop. The loop decides when the next one runs.
#pragma once

#include <cstddef>
#include <deque>
#include <map>
#include <utility>

#include "foundation/base/function.h"
#include "foundation/base/time.h"
#include "foundation/env/loop.h"

namespace witan::env::testing {

class TaskQueue {
 public:
  void post(Task task) { posted_.push_back(std::move(task)); }
  TimerId call_at(Instant when, Task task);
  // Ignores an id that is 0 or whose timer was taken.
  void cancel(TimerId id);
  // Destroys all tasks. Their destructors may call this object.
  void clear();

  bool has_posted() const { return !posted_.empty(); }
  size_t timers() const { return timers_.size(); }
  // The time of the earliest timer; never() without timers.
  Instant next_timer() const { return timers_.empty() ? Instant::never() : timers_.begin()->first.first; }

  // Removes and returns the first posted task. Requires has_posted().
  Task take_posted();
  // Removes and returns the task of the earliest timer. Timers of equal time keep the order of their creation. Requires
  // a timer.
  Task take_timer();

 private:
  std::deque<Task> posted_;
  std::map<std::pair<Instant, TimerId>, Task> timers_;
  std::map<TimerId, Instant> times_;  // the same timers by id
  TimerId last_timer_ = 0;
};

}  // namespace witan::env::testing
