#include "services/inventory/due_tasks.h"

#include <algorithm>
#include <functional>
#include <utility>

namespace witan::inventory {

DueTasks::DueTasks(Function<void(WaitingTask)> on_free) : on_free_(std::move(on_free)) {}

void DueTasks::add_waiting(std::string_view id, WaitingTask task) {
  // The pass has left these dependencies behind, so they are not done.
  parked_.erase(parked_.begin(), parked_.upper_bound(id));
  examine(std::move(task), id);
}

void DueTasks::add_done(std::string_view id, WallTime ended) {
  done_[std::hash<std::string_view>()(id)] = ended;
  const auto parked = parked_.find(id);
  if (parked == parked_.end()) return;
  const auto node = parked_.extract(parked);
  for (WaitingTask& task : node.mapped()) examine(std::move(task), id);
}

void DueTasks::examine(WaitingTask task, std::string_view position) {
  for (; !task.after.empty(); task.after.pop_back()) {
    const std::string& dependency = task.after.back();
    if (dependency > position) {
      std::vector<WaitingTask>& parked = parked_[dependency];
      return parked.push_back(std::move(task));
    }
    const auto done = done_.find(std::hash<std::string_view>()(dependency));
    if (done == done_.end()) return;
    task.due = std::max(task.due, done->second);
  }
  on_free_(std::move(task));
}

}  // namespace witan::inventory
