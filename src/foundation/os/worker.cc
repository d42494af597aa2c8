#include "foundation/os/worker.h"

#include <future>
#include <utility>

namespace witan::os {

Worker::Worker(ThreadPool& pool, env::Loop& loop, std::string name)
    : loop_(loop), strand_(pool.add(std::move(name), -1, [this] { serve(); })) {}

Worker::Worker(env::Loop& loop, std::string name)
    : loop_(loop), own_pool_(std::make_unique<ThreadPool>(name)),
      strand_(own_pool_->add(std::move(name), -1, [this] { serve(); })) {}

Worker::~Worker() {
  strand_.close();
  serve();
}

void Worker::run(Task work, Task done) {
  {
    const std::lock_guard lock(mutex_);
    queue_.push_back({std::move(work), std::move(done)});
  }
  strand_.request();
}

void Worker::wait_for_work() {
  std::promise<void> reached;
  const std::future<void> result = reached.get_future();
  run([reached = std::move(reached)]() mutable { reached.set_value(); }, {});
  result.wait();
}

void Worker::serve() {
  for (Job job; take(job);) {
    ThreadPool::before_blocking_work();
    job.work();
    job.work = nullptr;  // destroys what `work` owns before `done` can run
    if (job.done) loop_.post(std::move(job.done));
  }
}

bool Worker::take(Job& job) {
  const std::lock_guard lock(mutex_);
  if (queue_.empty()) return false;
  job = std::move(queue_.front());
  queue_.pop_front();
  return true;
}

}  // namespace witan::os
