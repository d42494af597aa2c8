// run_client_agent(): runs a client agent as a process, with its thread for the disk, its files and its sockets.
#pragma once

#include "program/server/process.h"
#include "program/server/secure_networks.h"
#include "program/settings/config.h"

namespace witan::server {

// As serve(), for a configuration with `client_agent`.
int run_client_agent(const config::Config& config, SecureNetworks& networks, const Supervisor& supervisor,
                     LogSink& log);

}  // namespace witan::server
