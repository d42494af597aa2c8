// TransitionThreads: runs tasks without delay, on threads that are started on demand.
#pragma once

#include <condition_variable>
#include <cstddef>
#include <deque>
#include <mutex>
#include <thread>
#include <vector>

#include "foundation/base/function.h"
#include "foundation/base/result.h"

namespace witan::library {

// One thread is called at a time, and calls the next one if tasks are left, so that short tasks share a thread. If the
// process can start no further thread, a task waits for one of the others. All functions may be called from any thread.
class TransitionThreads {
 public:
  TransitionThreads() = default;
  // Waits for the tasks.
  ~TransitionThreads();

  // Starts the first thread. Errors: Exhausted.
  Result<> start();
  void run(Task task);

 private:
  void serve();
  Result<> add_thread();                                 // requires mutex_
  void call_thread(std::unique_lock<std::mutex>& lock);  // unlocks

  std::mutex mutex_;
  std::condition_variable called_;
  std::deque<Task> tasks_;
  std::vector<std::thread> threads_;
  size_t idle_ = 0;       // threads that wait for called_
  bool calling_ = false;  // a thread was notified or started, and has not run yet
  bool ending_ = false;
};

}  // namespace witan::library
