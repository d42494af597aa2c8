// Turns: runs long work on a loop in slices, one slice in each turn of the loop (core P4a).
#pragma once

#include <cstddef>
#include <deque>
#include <utility>

#include "foundation/base/function.h"
#include "foundation/env/loop.h"
#include "foundation/env/once_per_turn.h"

namespace witan::env {

// Other tasks of the loop run between two slices. Several pieces of work alternate. The destructor drops unfinished
// work.
class Turns {
 public:
  explicit Turns(Loop& loop) : next_(loop, [this] { run(); }) {}
  Turns(const Turns&) = delete;
  Turns& operator=(const Turns&) = delete;

  // Runs `slice` once in each turn until it returns true. Never runs it inside this call. If cancel_all() ends the work
  // earlier, `cancelled` runs instead of the remaining slices.
  void add(Function<bool()> slice, Task cancelled = {}) {
    work_.push_back({std::move(slice), std::move(cancelled)});
    if (work_.size() == 1) next_.schedule();
  }
  // Ends all work, for example because its data is replaced. Not called by a slice.
  void cancel_all() {
    for (Work& work : std::exchange(work_, {})) {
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

  // The empty entry stays in work_ while its slice runs, so that add() does not schedule a turn before the slice ends.
  void run() {
    if (work_.empty()) return;
    Work work = std::move(work_.front());
    const bool over = work.slice();
    work_.pop_front();
    if (!over) work_.push_back(std::move(work));
    if (!work_.empty()) next_.schedule();
  }

  std::deque<Work> work_;
  OncePerTurn next_;
};

}  // namespace witan::env
