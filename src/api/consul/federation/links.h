// Links: the ways from a member to other datacenters, which only the process knows.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "foundation/env/address.h"
#include "foundation/env/network.h"

namespace witan::api::consul {

// The networks must outlive the registry.
struct Links {
  struct Seed {
    std::string datacenter;  // empty: `address` is a WAN port, and the server tells its datacenter
    env::Address address;
    env::Network* network = nullptr;
  };

  std::vector<Seed> seeds;
  // With both, the member takes part in the pool of `retry_join_wan`: it learns servers from other servers.
  std::optional<env::Address> wan_address;  // as other datacenters reach it
  env::Network* wan = nullptr;
  bool trusts_everybody = false;  // a link from another machine needs no certificate
};

}  // namespace witan::api::consul
