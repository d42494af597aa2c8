// PooledLoop: runs a Loop on the threads of a ThreadPool, in place of Loop::run().
#pragma once

#include <future>

#include "foundation/os/loop.h"
#include "foundation/os/thread_pool.h"

namespace witan::os {

// The loop runs on one thread at a time, but its thread changes between turns.
class PooledLoop {
 public:
  // Starts the loop. Requires: Loop::run() is not active. `pool` and `loop` outlive this object.
  PooledLoop(ThreadPool& pool, Loop& loop);
  ~PooledLoop() { stop(); }
  PooledLoop(const PooledLoop&) = delete;
  PooledLoop& operator=(const PooledLoop&) = delete;

  // Waits until Loop::stop() has ended the loop. Afterwards the loop is in the same state as after Loop::run(). Must
  // not be called on the pool. A second call does nothing.
  void wait();
  // Runs everything posted before, and ends the loop like wait().
  void stop();

 private:
  void run();

  Loop& loop_;
  ThreadPool::Strand* strand_ = nullptr;  // null after wait()
  std::promise<void> stopped_;
};

}  // namespace witan::os
