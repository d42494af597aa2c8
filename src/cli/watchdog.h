// Watchdog: a process that kills a program when this process cannot do so any more.
#pragma once

#include <sys/types.h>

#include <memory>
#include <utility>

#include "base/result.h"
#include "base/time.h"
#include "cli/descendants.h"
#include "os/descriptor.h"

namespace witan::cli {

// PR_SET_PDEATHSIG kills a program when its parent dies, but neither what the program has started, nor a program that
// changed its user. No signal is sent when the parent is only stopped. The watchdog covers these cases.
class Watchdog {
 public:
  // Whenever the watchdog kills the process group, it also kills `others`, unless that is null.
  static Result<std::unique_ptr<Watchdog>> start(const Descendants* others = nullptr);
  // Ends the process without killing anything.
  ~Watchdog();
  Watchdog(const Watchdog&) = delete;
  Watchdog& operator=(const Watchdog&) = delete;

  // Kills the process group `group` after `limit`, unless this is called again before, and as soon as this process
  // dies.
  void allow(pid_t group, Duration limit);
  pid_t process() const { return process_; }

 private:
  Watchdog(os::Descriptor orders, pid_t process) : orders_(std::move(orders)), process_(process) {}

  os::Descriptor orders_;  // a socket
  const pid_t process_;
};

}  // namespace witan::cli
