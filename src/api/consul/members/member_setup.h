// MemberSetup: the facts about a member's place in its cluster that only the process knows.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "core/node/founding/server_report.h"
#include "foundation/env/address.h"
#include "foundation/env/network.h"

namespace witan::api::consul {

using node::founding::Founder;

struct MemberSetup {
  env::Network* peers = nullptr;  // reaches the peer ports, and outlives the registry; null: no member can be called
  // The peer address of a server that maintains its own record: it announces a new address, and ends its time as a
  // learner. None: the operator does both.
  std::optional<env::Address> address;
  env::Address address_if_alone;  // the listed address while the cluster has one member; requires `address`
  std::vector<Founder> founders;  // of the cluster; empty if this member has joined it later
  uint16_t server_port = 0;       // ports.server; 0: the member is no server of `consul agent`
};

}  // namespace witan::api::consul
