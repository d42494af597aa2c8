// Reporter: tells the cluster that an archiver or a mirror runs, and whether it fails (foundation/wire/report_keys.h).
//
// A process that has ended leaves nothing behind, so a lasting key says that the cluster should expect reports. A short
// trial run must not leave that key. So the first report comes late, unless the cluster expects reports already.
#pragma once

#include <optional>
#include <string>

#include "client/connection/api.h"
#include "client/connection/session.h"
#include "foundation/base/guard.h"
#include "foundation/env/timer.h"

namespace witan::client {

// Belongs to the loop of the Api, which must outlive the reporter.
class Reporter {
 public:
  static constexpr Duration kTrialRun = seconds(20);

  struct Handlers {
    Function<bool()> is_failing;
    Task on_denied;  // runs at the first denial: the client lacks the right to write the folder
  };

  // `host` tells the operator where the process has run. It must be empty if several processes share the folder.
  Reporter(Api& api, std::string folder, std::string host, Handlers handlers);

 private:
  void read();
  // Writes the keys that differ from `stored`, because an operator or a restore may have changed them.
  void correct(const RangeResponse& stored);
  void on_error(const Error& error);

  Api& api_;
  const std::string folder_;
  const std::string host_;
  Handlers handlers_;
  const Instant trial_end_;
  std::optional<Session> session_;  // from the first report on
  env::Timer timer_;
  Guard guard_;
};

}  // namespace witan::client
