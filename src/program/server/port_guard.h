// The guard of the client ports: while access control is off, a port in Config::guarded_ports serves only the programs
// of this machine.
//
// The rule applies to each connection and not to the start, because access control is replicated state, which a new
// member learns only from its cluster. So an operator can also enable access control from the machine of a member.
#pragma once

#include <atomic>
#include <memory>

#include "core/serving/front_end.h"
#include "foundation/base/log.h"
#include "foundation/base/refusal_log.h"
#include "foundation/env/loop.h"
#include "foundation/env/network.h"
#include "program/settings/config.h"

namespace witan::server {

// The guard of one port, on one loop.
class PortGuard {
 public:
  PortGuard(const config::Config& config, config::ClientPort port, env::Loop& loop, const Logger& log);

  // Logs the reason if the result is false.
  bool admits(const env::PeerInfo& peer, bool has_access_control);

 private:
  const bool is_guarded_;
  env::Loop& loop_;
  RefusalLog refusals_;
};

// Returns a factory whose front end gets only the connections that the guard of `port` admits. `config` must outlive
// the result.
api::FrontEndFactory with_port_guard(const config::Config& config, config::ClientPort port, const Logger& log,
                                     api::FrontEndFactory make);

// Returns a front end without a port, for a member with guarded ports. It raises the warning remote_clients_rejected
// while access control is off, but only when `is_serving` is true, because a cluster from a cluster file enables access
// control before it serves. `on_disabled` runs on `loop` if access control is switched off, because the connections
// that were admitted before must then end. `is_serving` must outlive the front end.
std::unique_ptr<api::FrontEnd> make_access_observer(env::Loop& loop, node::Client& client,
                                                    const std::atomic<bool>& is_serving, const Logger& log,
                                                    Task on_disabled);

}  // namespace witan::server
