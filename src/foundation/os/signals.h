// Signals: delivers SIGTERM and SIGINT as calls on a loop.
#pragma once

#include <memory>

#include "foundation/base/function.h"
#include "foundation/os/loop.h"

namespace witan::os {

// Makes the kernel kill this process after `seconds` (SIGALRM), even if its threads hang. Used during a shutdown.
// 0 cancels an earlier call.
void kill_process_after(unsigned seconds);

// While a Signals object exists, SIGTERM and SIGINT do not end the process. Each of them calls `on_signal(number)` on
// `loop`. SIGPIPE is ignored from then on, so that writing to a closed pipe or socket returns an error. Only one such
// object may exist in a process.
class Signals {
 public:
  // Called on any thread, before or while the loop runs. With `also_hangup`, SIGHUP is delivered in the same way.
  Signals(Loop& loop, Function<void(int)> on_signal, bool also_hangup = false);
  // Called on the loop's thread, or while the loop does not run.
  ~Signals();
  Signals(const Signals&) = delete;
  Signals& operator=(const Signals&) = delete;

 private:
  struct Impl;
  std::shared_ptr<Impl> impl_;  // a pending wait for a signal holds it weakly
};

}  // namespace witan::os
