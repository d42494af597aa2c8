// ThreadPool: threads that run several loops and workers, so that one request can pass through all of them on one
// thread, without a wake-up (docs/internals/decisions/0009-loops-share-threads.md).
#pragma once

#include <memory>
#include <string>

#include "foundation/base/function.h"
#include "foundation/env/metrics.h"

namespace witan::os {

// The pool has one thread for each strand. So a strand with work never waits for another strand, however long that
// strand computes or blocks.
class ThreadPool {
 public:
  // Work that runs on one thread at a time. A strand lives as long as its pool. All methods may be called from any
  // thread.
  class Strand {
   public:
    virtual ~Strand() = default;
    // Requests a call of `run` that begins after this call. A thread of the pool that requests an idle strand runs the
    // strand itself, after its present `run` has returned; see before_short_work() for the longest delay. A request
    // from inside the strand's own `run` is ignored.
    virtual void request() = 0;
    // Waits until `run` is not active. `run` is not called afterwards. Must not be called from inside `run`.
    virtual void close() = 0;
  };

  // `name` is the beginning of the threads' names.
  explicit ThreadPool(std::string name);
  // Ends the threads. Requires: all strands are closed.
  ~ThreadPool();
  ThreadPool(const ThreadPool&) = delete;
  ThreadPool& operator=(const ThreadPool&) = delete;

  // Adds a strand and a thread. `run` does all work that the strand has. It is called on request, and while
  // `descriptor` is readable (-1: there is none).
  Strand& add(std::string name, int descriptor, Task run);

  // Each `run` calls one of these before each piece of its work. They wake other threads for the strands that the
  // calling thread has requested: the first if the oldest request has waited for 200 µs, the second at once. They
  // do nothing on threads outside a pool.
  static void before_short_work();
  static void before_blocking_work();

  // Adds the busy time of each strand and the number of wake-ups. From any thread.
  void measure(env::MetricPage& page) const;

 private:
  struct Impl;
  std::unique_ptr<Impl> impl_;
};

}  // namespace witan::os
