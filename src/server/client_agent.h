// run_client_agent(): runs a client agent as a process, with its thread for the disk, its files and its sockets.
#pragma once

#include <vector>

#include "config/config.h"
#include "os/cluster_key.h"
#include "server/process.h"

namespace witan::server {

// As serve(), for a configuration with `client_agent`. `keys` is empty if the cluster has no key.
int run_client_agent(const config::Config& config, std::vector<os::ClusterKey> keys, const Supervisor& supervisor,
                     LogSink& log);

}  // namespace witan::server
