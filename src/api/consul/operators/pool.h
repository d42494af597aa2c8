// PoolMember: a server or a client agent, as Consul lists it from its gossip pool.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "api/consul/names.h"

namespace witan::api::consul {

struct PoolMember {
  std::string name;
  std::string id;
  env::Address address;  // a client agent has the port 0
  bool server = true;
  bool failed = false;
  std::string datacenter;                   // empty: this one
  std::optional<env::Address> wan_address;  // only in the list of the WAN, for a server of this datacenter
};

// The servers, and then the client agents. Takes time in proportion to the number of nodes.
std::vector<PoolMember> pool_of(const View& view);

// The address of the leader for other members. Empty without a leader. Scripts wait for a leader before they use a
// member, so the address is also empty until the view is ready.
std::string leader_address(const View& view);

}  // namespace witan::api::consul
