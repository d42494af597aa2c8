#include "foundation/env/testing/task_queue.h"

#include "foundation/base/check.h"

namespace witan::env::testing {

TimerId TaskQueue::call_at(Instant when, Task task) {
  const TimerId id = ++last_timer_;
  timers_.emplace(std::pair(when, id), std::move(task));
  times_.emplace(id, when);
  return id;
}

void TaskQueue::cancel(TimerId id) {
  const auto found = times_.find(id);
  if (found == times_.end()) return;
  timers_.erase({found->second, id});
  times_.erase(found);
}

void TaskQueue::clear() {
  times_.clear();
  const auto timers = std::exchange(timers_, {});
  const auto posted = std::exchange(posted_, {});
}

Task TaskQueue::take_posted() {
  CHECK(!posted_.empty(), "no task is posted");
  Task task = std::move(posted_.front());
  posted_.pop_front();
  return task;
}

Task TaskQueue::take_timer() {
  CHECK(!timers_.empty(), "there is no timer");
  auto first = timers_.extract(timers_.begin());
  times_.erase(first.key().second);
  return std::move(first.mapped());
}

}  // namespace witan::env::testing
