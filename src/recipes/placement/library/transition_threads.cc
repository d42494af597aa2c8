#include "recipes/placement/library/transition_threads.h"

#include <system_error>
#include <utility>

#include <fmt/format.h>

#include "client/library/signals_blocked.h"
#include "foundation/os/loop.h"

namespace witan::library {

TransitionThreads::~TransitionThreads() {
  {
    const std::lock_guard lock(mutex_);
    ending_ = true;
  }
  called_.notify_all();
  for (std::thread& thread : threads_) thread.join();
}

Result<> TransitionThreads::start() {
  const std::lock_guard lock(mutex_);
  return add_thread();
}

Result<> TransitionThreads::add_thread() {
  const SignalsBlocked blocked;
  try {
    threads_.emplace_back([this] { serve(); });
    calling_ = true;
    return {};
  } catch (const std::system_error& error) {
    return fail(
        Code::Exhausted,
        fmt::format("the participant cannot start a thread ({}): raise the limits of the process", error.what()));
  }
}

void TransitionThreads::run(Task task) {
  std::unique_lock lock(mutex_);
  tasks_.push_back(std::move(task));
  call_thread(lock);
}

void TransitionThreads::call_thread(std::unique_lock<std::mutex>& lock) {
  const bool is_needed = !tasks_.empty() && !calling_ && !ending_;
  const bool wakes = is_needed && idle_ > 0;
  if (is_needed) calling_ = wakes || add_thread().has_value();
  lock.unlock();
  if (wakes) called_.notify_one();
}

void TransitionThreads::serve() {
  os::name_this_thread("witan-replicas");
  std::unique_lock lock(mutex_);
  calling_ = false;
  while (!tasks_.empty() || !ending_) {
    if (tasks_.empty()) {
      ++idle_;
      called_.wait(lock);
      --idle_;
      calling_ = false;
      continue;
    }
    Task task = std::move(tasks_.front());
    tasks_.pop_front();
    call_thread(lock);
    std::exchange(task, nullptr)();
    lock.lock();
  }
}

}  // namespace witan::library
