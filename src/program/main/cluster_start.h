// `witan serve --cluster`: the steps that need the code of `witan restore`, or that come before them.
#pragma once

#include "program/settings/config.h"

namespace witan::server {

// Checks the clock and the data directory against the cluster file, and then runs the member. Returns the exit code.
// Requires ClusterConfig::file.
int serve_with_cluster_file(config::Config config);

}  // namespace witan::server
