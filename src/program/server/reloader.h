// Reloader: reads the configuration again, at SIGHUP and for /v1/agent/reload, and applies the parts that can change.
// It also owns the watches of the configuration.
#pragma once

#include <optional>

#include "foundation/base/function.h"
#include "foundation/base/guard.h"
#include "foundation/base/lasting_warning.h"
#include "foundation/base/log.h"
#include "program/server/process.h"
#include "program/settings/config.h"
#include "services/watches/watch_runner.h"

namespace witan::server {

// All calls run on the loop of the registry.
class Reloader {
 public:
  using Done = Function<void(Result<>)>;
  using Reconfigure = Function<void(const discovery::Definitions&, Done)>;

  // False for a member without definitions, certificates and a supervisor, which SIGHUP ends with its terminal.
  static bool takes_hangup(const config::Config& config, const Supervisor& supervisor);

  // Starts the watches. `config` must outlive the reloader.
  Reloader(const config::Config& config, Reconfigure reconfigure, Logger log);

  // A configuration with an error changes nothing. The result is logged, too. `done` may be null.
  void reload(Done done);

 private:
  void set_watches(const config::Config& config);

  const config::Config& config_;
  Reconfigure reconfigure_;
  const Logger log_;
  LastingWarning unread_{log_, "definitions_not_loaded"};
  std::optional<watches::WatchRunner> watches_;  // none without an HTTP port
  Guard guard_;
};

}  // namespace witan::server
