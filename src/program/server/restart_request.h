// RestartRequest: asks a member or an agent to stop, so that it can start again within its process.
#pragma once

#include <atomic>
#include <utility>

#include "foundation/base/function.h"
#include "foundation/env/timer.h"

namespace witan::server {

// All methods but watch() may be called on any thread.
class RestartRequest {
 public:
  void request() { is_requested_ = true; }
  void clear() { is_requested_ = false; }
  // The process must end, as after a signal. Overrides all earlier and later requests.
  void forbid() { is_forbidden_ = true; }
  bool is_due() const { return is_requested_ && !is_forbidden_; }

  // Runs `stop` once, on the loop of `timer`, within a second of a request.
  void watch(env::Timer& timer, Task stop) const {
    timer.start(seconds(1), [this, &timer, stop = std::move(stop)]() mutable {
      is_due() ? stop() : watch(timer, std::move(stop));
    });
  }

 private:
  std::atomic<bool> is_requested_ = false;
  std::atomic<bool> is_forbidden_ = false;
};

}  // namespace witan::server
