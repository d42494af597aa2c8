// Turns: runs long work on a loop in slices, one slice in each turn of the loop (core P4a).
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>

#include "foundation/base/function.h"
#include "foundation/env/fair_queue.h"
#include "foundation/env/loop.h"
#include "foundation/env/once_per_turn.h"

namespace witan::env {

// Other tasks of the loop run between the slices. Senders alternate, and so do the pieces of work of a sender. The
// destructor drops unfinished work.
class Turns {
 public:
  explicit Turns(Loop& loop) : loop_(loop), next_(loop, [this] { run(); }) {}
  Turns(const Turns&) = delete;
  Turns& operator=(const Turns&) = delete;

  // Runs `slice` in later turns until it returns true. Never runs it inside this call. If cancel_all() ends the work
  // earlier, `cancelled` runs instead of the remaining slices.
  void add(Function<bool()> slice, Task cancelled = {}, std::string_view sender = {}) {
    work_.push(sender, 1, {std::move(slice), std::move(cancelled)});
    if (!in_slice_ && !next_.scheduled()) schedule();
  }
  // Ends all work, for example because its data is replaced. Not called by a slice.
  void cancel_all() {
    for (Work& work : work_.take_if([](const Work&) { return true; })) {
      if (work.cancelled) work.cancelled();
    }
  }
  // The number of unfinished pieces of work.
  size_t size() const { return work_.size(); }

 private:
  struct Work {
    Function<bool()> slice;
    Task cancelled;
  };

  void schedule() {
    scheduled_at_ = loop_.now();
    next_.schedule();
  }

  // On a busy loop, one short slice in each turn would starve the work. So the work gets up to a third of the time.
  // The next turn is scheduled at the end, so that the tasks which the slices post run first.
  void run() {
    constexpr Duration kWaitForSlice = std::chrono::microseconds(250);  // twice a short slice
    constexpr int64_t kMostSlices = 16;
    const Instant began = loop_.now();
    const Duration waited = began - scheduled_at_;
    for (int64_t left = std::clamp<int64_t>(waited / kWaitForSlice, 1, kMostSlices); left > 0 && !work_.empty();
         --left) {
      run_slice();
      if (loop_.now() - began >= waited / 2) break;
    }
    if (!work_.empty()) schedule();
  }

  void run_slice() {
    const std::string sender = work_.front_sender();
    Work work = work_.pop();
    in_slice_ = true;
    const bool over = work.slice();
    in_slice_ = false;
    if (!over) work_.push(sender, 1, std::move(work));
  }

  Loop& loop_;
  FairQueue<Work> work_;
  Instant scheduled_at_;
  bool in_slice_ = false;
  OncePerTurn next_;
};

}  // namespace witan::env
