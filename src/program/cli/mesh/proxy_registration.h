// ProxyRegistration: keeps the instance of `witan proxy -register` in the catalog while the proxy runs.
//
// Proxies of one node may share an id, as when a successor starts on another port. The last proxy to start replaces the
// instance. A proxy registers again only if the instance is missing or leads to no proxy, and deregisters only an
// instance with its address.
#pragma once

#include <optional>
#include <stop_token>
#include <string>
#include <string_view>

#include "client/connection/resumption.h"
#include "foundation/base/log.h"
#include "foundation/os/loop.h"
#include "program/cli/consul_flags.h"
#include "services/proxy/plan.h"

namespace witan::cli {

// Requests block, so they run on a thread of their own and delay no connection of the proxy.
class ProxyRegistration {
 public:
  // Requires: `plan` has a port to listen on. `id_suffix` may be empty.
  ProxyRegistration(ConsulClient client, proxy::Plan plan, std::string_view id_suffix, Logger log);

  // Must be called before start().
  void keep_trying() { resumption_.keep_trying(); }
  // `on_failure` runs on the other thread if the Resumption ends the first registration. Other failures are logged.
  void start(Function<void(Error)> on_failure);
  // Ends the thread, and deregisters the instance. Does nothing without start().
  Result<> finish();

  const std::string& id() const { return id_; }

 private:
  // Registers the instance if necessary, and schedules the next call.
  void maintain();
  bool needs_repair() const;
  Result<> put();
  // The host at which the check reaches this proxy.
  std::string host_for_check() const;
  std::string registered_host() const;

  ConsulClient client_;
  const proxy::Plan plan_;
  const std::string name_;
  const std::string id_;
  const Logger log_;
  client::Resumption resumption_;
  Function<void(Error)> on_failure_;
  client::Life life_ = client::Life::Starting;
  std::string checked_host_;  // of the last registration
  std::string problem_;       // the last one that was logged
  std::stop_source stop_;
  std::optional<os::LoopThread> thread_;  // last, because its tasks use the other members
};

}  // namespace witan::cli
