#include "recipes/placement/library/partition_tasks.h"

#include <utility>

namespace witan::library {

PartitionTasks::Running::Running(PartitionTasks& tasks, int partition, std::shared_ptr<HoldingState> attempt)
    : tasks_(tasks), attempt_(std::move(attempt)) {
  const std::scoped_lock lock(tasks_.mutex_);
  place_ = tasks_.running_.emplace(partition, this);
}

PartitionTasks::Running::~Running() {
  const std::scoped_lock lock(tasks_.mutex_);
  tasks_.running_.erase(place_);
  tasks_.ended_.notify_all();
}

bool PartitionTasks::Running::was_asked() const {
  const std::scoped_lock lock(tasks_.mutex_);
  return was_asked_;
}

void PartitionTasks::stop(int partition, Duration limit) {
  std::unique_lock lock(mutex_);
  bool has_asked = false;
  for (auto [next, end] = running_.equal_range(partition); next != end; ++next) {
    Running& task = *next->second;
    if (task.was_asked_) continue;
    task.was_asked_ = has_asked = true;
    // Without a lease, the request runs at once, on the thread for stop callbacks.
    task.attempt_->session->engine().stops().add(/*lease=*/0, task.attempt_->stop);
  }
  // A task that ignores the request delays only the first transition on the way down.
  if (has_asked) ended_.wait_for(lock, limit, [&] { return !running_.contains(partition); });
}

}  // namespace witan::library
