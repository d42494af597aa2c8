// StartupWait: the time in which a server without data waits for other servers, and which a signal can end.
#pragma once

#include <optional>

#include "foundation/base/log.h"
#include "foundation/env/timer.h"
#include "foundation/os/loop.h"
#include "foundation/os/signals.h"
#include "program/server/process.h"

namespace witan::server::founding {

class StartupWait {
 public:
  // `loop` and `supervisor` must outlive this object.
  StartupWait(os::Loop& loop, const Supervisor& supervisor, const Logger& log)
      : loop_(loop), ready_(loop), signals_(loop, [this, log](int number) {
          log.info("signal {}: stopping", number);
          end({});
          result_ = false;
        }) {
    // A script that starts the servers one after the other would otherwise wait for the first server for ever.
    ready_.start(seconds(1), [&supervisor] { supervisor.notify("READY=1\nSTATUS=waiting for other servers"); });
  }

  // Runs the loop until end(), and returns its error. Returns false after a signal.
  Result<bool> run() {
    loop_.run();
    return *result_;
  }
  void end(const Result<>& result) {
    if (result_) return;  // a second stop() would end the next run of the loop
    result_ = result ? Result<bool>(true) : result.error();
    loop_.stop();
  }

 private:
  os::Loop& loop_;
  env::Timer ready_;
  std::optional<Result<bool>> result_;
  os::Signals signals_;
};

}  // namespace witan::server::founding
