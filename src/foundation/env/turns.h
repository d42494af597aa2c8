// Turns: runs long work on a loop in slices, one slice in each turn of the loop (core P4a).
#pragma once

#include <cstddef>
#include <string>
#include <string_view>
#include <utility>

#include "foundation/base/function.h"
#include "foundation/env/fair_queue.h"
#include "foundation/env/loop.h"
#include "foundation/env/once_per_turn.h"

namespace witan::env {

// Other tasks of the loop run between two slices. Senders alternate, and so do the pieces of work of a sender. The
// destructor drops unfinished work.
class Turns {
 public:
  explicit Turns(Loop& loop) : next_(loop, [this] { run(); }) {}
  Turns(const Turns&) = delete;
  Turns& operator=(const Turns&) = delete;

  // Runs `slice` once in each turn until it returns true. Never runs it inside this call. If cancel_all() ends the work
  // earlier, `cancelled` runs instead of the remaining slices.
  void add(Function<bool()> slice, Task cancelled = {}, std::string_view sender = {}) {
    work_.push(sender, 1, {std::move(slice), std::move(cancelled)});
    if (!in_slice_) next_.schedule();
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

  // The next turn is scheduled after the slice, so that the tasks which the slice posts run first.
  void run() {
    if (work_.empty()) return;
    const std::string sender = work_.front_sender();
    Work work = work_.pop();
    in_slice_ = true;
    const bool over = work.slice();
    in_slice_ = false;
    if (!over) work_.push(sender, 1, std::move(work));
    if (!work_.empty()) next_.schedule();
  }

  FairQueue<Work> work_;
  bool in_slice_ = false;
  OncePerTurn next_;
};

}  // namespace witan::env
