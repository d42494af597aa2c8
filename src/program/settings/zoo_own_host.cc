#include "program/settings/zoo_own_host.h"

#include <fmt/format.h>
#include <algorithm>
#include <optional>
#include <string>
#include <vector>

#include "foundation/env/name_service.h"

namespace witan::config {

namespace {

// Returns the host of this machine in the form of `other`: the most similar address, or its name in the same domain.
std::string own_host_beside(const std::string& other, const ConfigSources& sources) {
  if (env::Address{other}.is_loopback()) return other;
  if (!other.contains(':') && other.find_first_not_of("0123456789.") != std::string::npos) {
    return sources.host_name.substr(0, sources.host_name.find('.')) +
           other.substr(std::min(other.find('.'), other.size()));
  }
  const auto likeness = [&](const os::InterfaceAddress& own) {
    return std::ranges::mismatch(other, own.address).in1 - other.begin();
  };
  std::vector<os::InterfaceAddress> addresses = sources.interfaces();
  std::erase_if(addresses, [](const os::InterfaceAddress& own) { return env::Address{own.address}.is_loopback(); });
  return addresses.empty() ? sources.host_name : std::ranges::max(addresses, {}, likeness).address;
}

// Servers on one machine that have the same port differ in their loopback addresses.
env::Address unlisted_address(env::Address address, const std::vector<NamedAddress>& members) {
  for (int last = 1; address.is_loopback() && std::ranges::count(members, address, &NamedAddress::address) > 0;
       ++last) {
    address.host = fmt::format("127.0.0.{}", last);
  }
  return address;
}

// Without a route to the other servers, the most similar address may be that of a local bridge. A founder must wait
// then, because the id of the cluster depends on its address. `unnamed` still has the wildcard for this server.
std::optional<OwnAddress> own_address_of_server(const Config& unnamed, const ConfigSources& sources) {
  std::vector<env::Address> others;
  for (const NamedAddress& member : unnamed.initial_cluster) {
    if (!member.address.is_wildcard()) others.push_back(member.address);
  }
  const bool uses_interfaces = !others.empty() && env::is_ip_address(others[0].host) && !others[0].is_loopback();
  if (!uses_interfaces || !sources.own_address_towards) return std::nullopt;
  const auto choose = [other = others[0].host, sources](const std::string& routed) -> Result<std::string> {
    if (!routed.empty()) return own_host_beside(other, sources);
    return fail(Code::Invalid, fmt::format("there is no route to {}: set --peer-advertise if this lasts", other));
  };
  const auto apply = [unnamed, sources](Config& config, const std::string& host) {
    config.initial_cluster = unnamed.initial_cluster;
    config.zookeeper.advertise = unnamed.zookeeper.advertise;
    config.warnings = unnamed.warnings;
    config.peer_advertise->host = host;
    name_own_server(config, sources);
    const Result<> valid = check(config);
    return valid ? check_exposure(config) : valid;
  };
  return OwnAddress{choose(sources.own_address_towards(others[0].host)), others, choose, apply};
}

}  // namespace

void name_own_server(Config& config, const ConfigSources& sources) {
  const auto is_wildcard = [](const NamedAddress& member) { return member.address.is_wildcard(); };
  const auto own = std::ranges::find_if(config.initial_cluster, is_wildcard);
  if (!config.zookeeper.file || !config.peer_advertise || own == config.initial_cluster.end()) return;
  if (config.peer_advertise->is_wildcard()) {
    config.own_address = own_address_of_server(config, sources);
    const auto other = std::ranges::find_if_not(config.initial_cluster, is_wildcard);
    config.peer_advertise->host =
        other == config.initial_cluster.end() ? sources.host_name : own_host_beside(other->address.host, sources);
    config.peer_advertise = unlisted_address(*config.peer_advertise, config.initial_cluster);
    config.warnings.push_back(
        fmt::format("server.{} has no host, so {} is assumed; if the other servers write it differently, "
                    "set --peer-advertise before the first start",
                    own->name, config.peer_advertise->text()));
  }
  own->address = *config.peer_advertise;
  std::optional<env::Address>& for_clients = config.zookeeper.advertise;
  if (for_clients && for_clients->is_wildcard()) for_clients->host = own->address.host;
  if (const Result<env::Address> listed = env::parse_address(own->zookeeper); listed && listed->is_wildcard()) {
    own->zookeeper = env::Address{own->address.host, listed->port}.text();
  }
}

}  // namespace witan::config
