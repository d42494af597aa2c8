#include "program/server/loopback_warnings.h"

#include <algorithm>
#include <optional>
#include <string>
#include <vector>

#include <fmt/format.h>

namespace witan::server {

std::vector<std::string> loopback_warnings(const config::Config& config) {
  const env::Address& own = *config.peer_advertise;
  std::vector<std::string> warnings;
  if (!own.is_loopback()) {
    const std::vector<env::Address>& for_clients = config.etcd_advertise;
    if (!for_clients.empty() && std::ranges::all_of(for_clients, &env::Address::is_loopback)) {
      warnings.push_back(
          fmt::format("clients and `witan status` on other machines cannot reach this member at {}: set --etcd-listen",
                      for_clients.front().text()));
    }
    return warnings;
  }
  const auto is_remote = [](const std::optional<env::Address>& address) {
    return address && !address->is_loopback() && !address->host.contains('/');  // a slash: the path of a socket
  };
  if (std::ranges::any_of(config.initial_cluster, is_remote, &config::NamedAddress::address)) {
    warnings.push_back(
        fmt::format("members on other machines cannot reach this member at {}: set its peer address", own.text()));
  }
  if (is_remote(config.consul.listen) || is_remote(config.consul.dns_listen)) {
    warnings.push_back(
        fmt::format("Consul's clients on other machines get {} for this node, and for its services without an address: "
                    "set its peer address",
                    own.host));
  }
  return warnings;
}

}  // namespace witan::server
