// The parts that the process of a member and the process of a client agent share.
#pragma once

#include <cstddef>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "foundation/base/log.h"
#include "foundation/env/dialer.h"
#include "foundation/env/loop.h"
#include "foundation/os/cluster_key.h"
#include "foundation/os/network.h"
#include "foundation/os/tls_network.h"
#include "program/server/restart_request.h"
#include "services/checks/prober.h"

namespace witan::server {

// Client connections leave some file descriptors to others. `share` divides that reserve: the connections of members
// leave half of it to files.
os::NetworkOptions network_options(LogSink& log, size_t share);
// Returns the network that authenticates with the cluster keys; null without keys.
std::unique_ptr<os::TlsNetwork> secured(env::Network& network, std::vector<os::ClusterKey> keys, Logger log);
std::unique_ptr<checks::Prober> system_prober(env::Loop& loop, const Logger& log);
std::unique_ptr<env::Dialer> system_dialer(env::Loop& loop);

// The supervisor at NOTIFY_SOCKET, if there is one.
class Supervisor {
 public:
  // Removes the variable, so that the scripts of checks do not inherit it. Requires: the process has one thread.
  explicit Supervisor(Logger log);
  bool exists() const { return !address_.empty(); }
  // `state` is lines such as "READY=1". A failure is logged.
  void notify(std::string_view state) const;
  // A restart within the process, which also works without a supervisor.
  RestartRequest& restart() const { return restart_; }

 private:
  std::string address_;
  Logger log_;
  mutable RestartRequest restart_;
};

}  // namespace witan::server
