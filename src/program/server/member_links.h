// The parts of a member's process for other datacenters and for the mesh.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "api/consul/federation/links.h"
#include "api/consul/link/internal_port.h"
#include "program/server/secure_networks.h"

namespace witan::server {

struct OpenLinks {
  api::consul::Links links;
  std::unique_ptr<env::Listener> wan_port;  // null: the port is off or in use
};
// Opens the WAN port, which serves only the registry on `loop`.
OpenLinks open_links(const config::Config& config, SecureNetworks& networks, api::consul::InternalPort& port,
                     env::Loop& loop, const Logger& log);

// Reads --ca-key-file. Errors name the flag.
Result<std::vector<std::string>> read_mesh_secrets(const config::Config& config, const Logger& log);

}  // namespace witan::server
