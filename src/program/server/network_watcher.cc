#include "program/server/network_watcher.h"

#include <set>
#include <string>
#include <utility>

#include "foundation/os/interfaces.h"
#include "foundation/os/name_service.h"

namespace witan::server {
namespace {

// Leaves out link-local addresses, because each start of a container adds one.
std::set<std::string> addresses_to_certify() {
  std::set<std::string> addresses;
  for (const os::InterfaceAddress& one : os::network_interfaces()) {
    if (!one.address.starts_with("fe80:")) addresses.insert(one.address);
  }
  return addresses;
}

// The restart must not undo an earlier reload of the definitions.
void reread_definitions(config::Config& config) {
  config::ConsulConfig& consul = config.consul;
  if (!config.reread || (!consul.options.own_node && consul.definitions_file.empty())) return;
  const Result<config::Config> fresh = config.reread();
  if (!fresh) {
    config.warnings.push_back("the services and checks are those of the previous start: " + fresh.error().message);
    return;
  }
  consul.options.definitions = fresh->consul.options.definitions;
  consul.watches = fresh->consul.watches;
}

}  // namespace

NetworkWatcher::NetworkWatcher(const config::Config& config, RestartRequest& restart, const Logger& log)
    : names_(os::make_name_service()), addresses_(addresses_to_certify()) {
  if (!config.own_address && !config.tls.clients.files.issue) return;
  os::Loop& loop = thread_.emplace("addresses").loop();
  loop.post([this, &loop, &restart, own = config.own_address, log] {
    const auto on_move = [this, &restart, log](std::string host) {
      log.warn("the network of this machine has changed: starting again with the address {}", host);
      new_address_ = std::move(host);
      restart.request();
    };
    const AddressFollower::Parts parts{loop, *names_, os::network_interfaces, os::own_address_towards, log};
    if (own) follower_.emplace(parts, *own, on_move);
    poll();
  });
}

void NetworkWatcher::keep_current(CertificateWatcher& certificates) {
  thread_->loop().post([this, &certificates] {
    certificates_ = &certificates;
    renew_certificates();
  });
}

std::string NetworkWatcher::stop() {
  if (thread_) thread_->stop();
  return new_address_;
}

void NetworkWatcher::poll() {
  os::Loop& loop = thread_->loop();
  loop.call_at(loop.now() + seconds(1), [this] { poll(); });
  const bool has_changed = changes_.take();
  if (has_changed && follower_) follower_->on_change();
  if (has_changed && certificates_ != nullptr) renew_certificates();
}

void NetworkWatcher::renew_certificates() {
  const std::set<std::string> former = std::exchange(addresses_, addresses_to_certify());
  if (addresses_ != former) certificates_->reload();
}

Result<> move_to_address(config::Config& config, const std::string& host) {
  config::OwnAddress own = *config.own_address;  // a copy, because apply() may replace all of `config`
  TRY(own.apply(config, host));
  own.host = host;
  config.own_address = std::move(own);
  reread_definitions(config);
  return {};
}

}  // namespace witan::server
