// Reloader: reads the configuration again, at SIGHUP and for /v1/agent/reload, and applies the parts that can change.
#pragma once

#include "base/function.h"
#include "base/log.h"
#include "config/config.h"

namespace witan::server {

// All calls run on the loop of the registry.
class Reloader {
 public:
  using Done = Function<void(Result<>)>;
  using Reconfigure = Function<void(const discovery::Definitions&, Done)>;

  // False if a reload could change nothing. SIGHUP then keeps its default action.
  static bool has_files(const config::Config& config);

  // `config` must outlive the reloader.
  Reloader(const config::Config& config, Reconfigure reconfigure, Logger log);

  // A configuration with an error changes nothing. The result is logged, too. `done` may be null.
  void reload(Done done);

 private:
  const config::Config& config_;
  Reconfigure reconfigure_;
  const Logger log_;
};

}  // namespace witan::server
