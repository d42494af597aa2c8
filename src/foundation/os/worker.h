// Worker: env::Worker on the threads of a ThreadPool.
#pragma once

#include <deque>
#include <memory>
#include <mutex>
#include <string>

#include "foundation/env/loop.h"
#include "foundation/os/thread_pool.h"

namespace witan::os {

class Worker final : public env::Worker {
 public:
  // Posts every `done` to `loop`. `pool` and `loop` must outlive the worker.
  Worker(ThreadPool& pool, env::Loop& loop, std::string name);
  // The same with a thread of its own.
  Worker(env::Loop& loop, std::string name);
  // Finishes all submitted work and posts its `done`. Must not be called on the pool.
  ~Worker() override;
  Worker(const Worker&) = delete;
  Worker& operator=(const Worker&) = delete;

  // From any thread.
  void run(Task work, Task done) override;
  // Returns when all work that was submitted before has run. Must not be called on the pool.
  void wait_for_work();

 private:
  struct Job {
    Task work;
    Task done;
  };

  void serve();
  bool take(Job& job);

  env::Loop& loop_;
  std::mutex mutex_;
  std::deque<Job> queue_;  // guarded by mutex_
  std::unique_ptr<ThreadPool> own_pool_;
  ThreadPool::Strand& strand_;
};

}  // namespace witan::os
