// DetachedThreads: runs each task on a new thread, so that an object without work has no thread. The threads are
// detached, because a user's parser or a disk may never return.
#pragma once

#include <condition_variable>
#include <memory>
#include <mutex>
#include <system_error>
#include <thread>
#include <utility>

#include <fmt/format.h>

#include "client/library/signals_blocked.h"
#include "foundation/base/function.h"
#include "foundation/base/result.h"
#include "foundation/os/loop.h"

namespace witan::library {

class DetachedThreads {
 public:
  // `name` must be a literal.
  explicit DetachedThreads(const char* name) : name_(name) {}

  Result<> start(Task work) const {
    const SignalsBlocked blocked;
    const std::lock_guard lock(state_->mutex);
    try {
      std::thread([state = state_, name = name_, work = std::move(work)]() mutable {
        os::name_this_thread(name);
        std::exchange(work, nullptr)();
        const std::lock_guard at_end(state->mutex);
        --state->running;
        state->ended.notify_all();
      }).detach();
    } catch (const std::system_error& error) {
      return fail(Code::Exhausted, fmt::format("the program cannot start a thread: {}", error.what()));
    }
    ++state_->running;
    return {};
  }
  void wait_for_end(Duration limit) const {
    std::unique_lock lock(state_->mutex);
    state_->ended.wait_for(lock, limit, [this] { return state_->running == 0; });
  }

 private:
  struct State {
    std::mutex mutex;
    std::condition_variable ended;
    size_t running = 0;
  };

  const char* name_;
  std::shared_ptr<State> state_ = std::make_shared<State>();  // shared by the copies of this object
};

}  // namespace witan::library
