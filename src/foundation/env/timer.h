// Timer: one timer of a loop, which the destructor cancels.
#pragma once

#include <utility>

#include "foundation/base/function.h"
#include "foundation/base/time.h"
#include "foundation/env/loop.h"

namespace witan::env {

class Timer {
 public:
  explicit Timer(Loop& loop) : loop_(loop) {}
  ~Timer() { cancel(); }
  Timer(const Timer&) = delete;
  Timer& operator=(const Timer&) = delete;

  // Runs `task` after `delay`, instead of an earlier task that has not run yet. The task may destroy the timer.
  void start(Duration delay, Task task) {
    cancel();
    id_ = loop_.call_at(loop_.now() + delay, std::move(task));
  }
  void cancel() {
    if (id_ != 0) loop_.cancel(std::exchange(id_, 0));
  }

 private:
  Loop& loop_;
  TimerId id_ = 0;
};

}  // namespace witan::env
