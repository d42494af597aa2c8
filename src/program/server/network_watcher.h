// NetworkWatcher: lets the chosen address and the own certificate of a process follow the network of its machine.
#pragma once

#include <memory>
#include <optional>
#include <set>
#include <string>

#include "foundation/os/loop.h"
#include "foundation/os/route_changes.h"
#include "program/server/address_follower.h"
#include "program/server/certificate_watcher.h"
#include "program/server/restart_request.h"
#include "program/settings/config.h"

namespace witan::server {

// Has a thread of its own, unless the process neither chooses an address nor issues a certificate.
class NetworkWatcher {
 public:
  // Requests `restart` when the process needs another address.
  NetworkWatcher(const config::Config& config, RestartRequest& restart, const Logger& log);
  ~NetworkWatcher() { stop(); }

  // Reloads `certificates` whenever the machine has other addresses, until stop(). Requires that the process issues its
  // own certificate.
  void keep_current(CertificateWatcher& certificates);
  // Returns the new address; empty without a request.
  std::string stop();

 private:
  void poll();
  void renew_certificates();

  std::optional<os::LoopThread> thread_;
  // Until stop(), only the thread uses the further members.
  os::RouteChanges changes_;
  const std::unique_ptr<env::NameService> names_;
  std::optional<AddressFollower> follower_;
  CertificateWatcher* certificates_ = nullptr;
  std::set<std::string> addresses_;
  std::string new_address_;
};

// Prepares `config` for the restart at `host`.
Result<> move_to_address(config::Config& config, const std::string& host);

}  // namespace witan::server
