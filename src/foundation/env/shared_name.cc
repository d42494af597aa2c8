#include "foundation/env/shared_name.h"

#include <algorithm>

#include "foundation/env/name_service.h"

namespace witan::env {
namespace {

constexpr size_t kAttemptsAtName = 3;  // a cluster of five works with two members that hang

}  // namespace

bool may_name_several(const Address& address) {
  return !is_ip_address(address.host) && !address.is_localhost() && !address.host.contains('/');
}

size_t attempts_for(const Address& server) { return may_name_several(server) ? kAttemptsAtName : 1; }

size_t attempts_for(std::span<const Address> servers) {
  return std::ranges::any_of(servers, may_name_several) ? std::max(servers.size(), kAttemptsAtName) : servers.size();
}

Address at_same_machine(Address server, const PeerInfo& reached) {
  if (!may_name_several(server)) return server;
  const Result<Address> remote = parse_address(reached.remote);
  server.preferred = remote && is_ip_address(remote->host) ? remote->host : "";
  return server;
}

}  // namespace witan::env
