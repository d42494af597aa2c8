// StartupWait: the time in which a starting server waits for other servers, and which a signal can end.
#pragma once

#include <optional>
#include <string>

#include "foundation/base/log.h"
#include "foundation/env/timer.h"
#include "foundation/os/loop.h"
#include "foundation/os/signals.h"
#include "program/server/process.h"

namespace witan::server::founding {

class StartupWait {
 public:
  // `loop` and `supervisor` must outlive this object. With a null `awaited`, the caller notifies the supervisor.
  StartupWait(os::Loop& loop, const Supervisor& supervisor, const Logger& log, const char* awaited = "other servers")
      : loop_(loop), ready_(loop), restart_(loop), signals_(loop, [this, log, &supervisor](int number) {
          log.info("signal {}: stopping", number);
          supervisor.restart().forbid();
          interrupt();
        }) {
    supervisor.restart().watch(restart_, [this] { interrupt(); });
    if (awaited == nullptr) return;
    // A script that starts the servers one after the other would otherwise wait for the first server for ever.
    ready_.start(seconds(1),
                 [&supervisor, awaited] { supervisor.notify(std::string("READY=1\nSTATUS=waiting for ") + awaited); });
  }

  // Runs the loop until end(), and returns its error. Returns false after a signal or a RestartRequest.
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
  void interrupt() {
    end({});
    result_ = false;
  }

  os::Loop& loop_;
  env::Timer ready_;
  env::Timer restart_;
  std::optional<Result<bool>> result_;
  os::Signals signals_;
};

}  // namespace witan::server::founding
