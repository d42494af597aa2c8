#include "program/server/network_wait.h"

#include <functional>
#include <string>
#include <vector>

#include "foundation/env/name_service.h"
#include "foundation/env/timer.h"
#include "foundation/os/loop.h"
#include "foundation/os/network.h"
#include "program/server/early_dns.h"
#include "program/server/founding/startup_wait.h"
#include "program/server/founding/waiting_probes.h"

namespace witan::server {
namespace {

constexpr int kRoundsPerWaitWarning = 10;

// Leaves out Unix sockets, and the ports without which the process serves, too.
std::vector<env::Address> required_listen_addresses(const config::Config& config) {
  std::vector<env::Address> all;
  const bool may_be_single = config.founding && config.founding->expect == 1;  // node::Options::peer_port_optional
  if (config.peer_listen && !(may_be_single && env::is_ip_address(config.peer_listen->host)))
    all.push_back(*config.peer_listen);
  for (const auto& one : {config.etcd_listen, config.zookeeper.listen, config.zookeeper.admin_listen,
                          config.consul.listen, config.consul.dns_listen}) {
    if (one) all.push_back(*one);
  }
  const auto add = [&all](const std::vector<env::Address>& more) { all.insert(all.end(), more.begin(), more.end()); };
  if (config.peer_listen) add(config.etcd.more_peer_listen);
  if (config.etcd_listen) add(config.etcd.more_listen);
  if (config.zookeeper.listen && config.tls.second_zookeeper) all.push_back(*config.tls.second_zookeeper);
  if (!config.client_agent) add(config.etcd.metrics_listen);
  add(config.consul.more_listen);
  add(config.consul.more_dns_listen);
  std::erase_if(all, [](const env::Address& one) { return one.host.contains('/'); });
  return all;
}

// Leaves out the addresses with TLS, because the certificates may depend on the missing address.
std::vector<env::Address> early_probe_addresses(const config::Config& config) {
  if (config.client_agent) return {};
  std::vector<env::Address> all = config.etcd.metrics_listen;
  std::erase_if(all,
                [&config](const env::Address& one) { return config.tls.of(config::ClientPort::Etcd, one) != nullptr; });
  return all;
}

// Returns the reason to wait, or an empty text. Removes usable addresses from `unchecked`.
std::string network_obstacle(const config::Config& config, std::vector<env::Address>& unchecked, const Logger& log) {
  if (config.own_address && !config.own_address->host)
    return "waiting for the network: " + config.own_address->host.error().message;
  for (; !unchecked.empty(); unchecked.pop_back()) {
    std::string obstacle = os::obstacle_to_listen(unchecked.back(), log);
    if (!obstacle.empty()) return obstacle;
  }
  return {};
}

}  // namespace

bool wait_for_network(const config::Config& config, const Supervisor& supervisor, const Logger& log) {
  std::vector<env::Address> unchecked = required_listen_addresses(config);
  std::string obstacle = network_obstacle(config, unchecked, log);
  if (obstacle.empty()) return true;
  const EarlyDns early_dns(config.consul, log);
  os::Loop loop("network");
  founding::StartupWait wait(loop, supervisor, log, "the network");
  os::Network network;
  founding::WaitingProbes probes(loop, [&obstacle] { return obstacle; });
  for (const env::Address& address : early_probe_addresses(config)) {
    const Result<> listening = probes.listen(network, address);
    if (!listening) log.debug("probes are not answered during the wait: {}", listening.error().message);
  }
  log.warn("{}", obstacle);
  env::Timer timer(loop);
  int rounds = 0;
  const std::function<void()> check = [&] {
    obstacle = network_obstacle(config, unchecked, log);
    if (obstacle.empty()) return wait.end({});
    ++rounds;
    if (rounds % kRoundsPerWaitWarning == 0) log.warn("{}", obstacle);
    timer.start(seconds(1), [&] { check(); });
  };
  timer.start(seconds(1), [&] { check(); });
  return wait.run().value_or(false);
}

}  // namespace witan::server
