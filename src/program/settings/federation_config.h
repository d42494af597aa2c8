// FederationConfig: the links of a member to other datacenters, and the key file of the mesh.
#pragma once

#include <optional>
#include <span>
#include <string>
#include <vector>

#include "foundation/env/address.h"

namespace witan::config {

struct Config;
struct Setting;

struct FederationConfig {
  // A port for etcd clients in another datacenter.
  struct Endpoint {
    std::string datacenter;
    env::Address address;
    bool uses_tls = false;
  };

  std::vector<Endpoint> endpoints;
  std::string link_ca_file;  // empty: links use the authorities of the clients
  // These four are set only by `consul agent`.
  std::vector<env::Address> wan_seeds;     // retry_join_wan
  std::optional<env::Address> wan_listen;  // none: off
  env::Address wan_advertise;
  bool expects_wan = false;  // the configuration expects other datacenters, so a closed port causes a warning
  std::string ca_key_file;   // empty: none
};

std::span<const Setting> federation_settings();

// Refuses endpoints beyond loopback without TLS. Closes an unprotected WAN port with a warning, because releases
// without federation have accepted such a configuration.
Result<> check_federation(Config& config);

}  // namespace witan::config
