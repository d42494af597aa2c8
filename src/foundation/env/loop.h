// Loop: an event loop, with a clock, timers and a queue of tasks. A loop runs on one thread at a time. Objects on
// different loops communicate only through post().
#pragma once

#include <cstdint>
#include <utility>

#include "foundation/base/function.h"
#include "foundation/base/time.h"

namespace witan::env {

using TimerId = uint64_t;  // 0: no timer; ids are never reused within a loop

class Loop {
 public:
  virtual ~Loop() = default;

  // Monotonic. May return the same instant during one turn of the loop.
  virtual Instant now() const = 0;
  virtual WallTime wall() const = 0;

  // Runs `task` on the loop, after all tasks posted before and never inside this call. From any thread.
  virtual void post(Task task) = 0;
  // Like post(), but need not wake an idle loop: `task` may wait until the loop has another task, a timer or an event
  // of a socket, and then runs first. The caller limits the delay by a later post().
  virtual void post_quietly(Task task) { post(std::move(task)); }

  // Runs `task` once, at `when` or later. call_at() and cancel() are called on the loop only.
  virtual TimerId call_at(Instant when, Task task) = 0;
  // Removes a timer, whose task will not run. An id that is 0 or whose timer has fired is ignored.
  virtual void cancel(TimerId id) = 0;
};

// Runs blocking work (disk) off the loop, one task at a time, in order.
class Worker {
 public:
  virtual ~Worker() = default;
  // Runs `work` on the worker, then posts `done` to the worker's loop. Called on that loop only.
  virtual void run(Task work, Task done) = 0;
};

}  // namespace witan::env
