// The waits of a starting server for its place in a cluster, with signals and probes.
#pragma once

#include <functional>

#include "core/node/data_directory.h"
#include "program/server/founding/entrance.h"

namespace witan::server::founding {

node::HistoryOptions history_options(const config::ClusterConfig& cluster);

// Whether this server would take part in a bootstrap or restore after the loss of its disk. Requires a cluster file.
bool is_founder(const config::Config& config);

// Runs node::founding::Arrival on the loop, and meanwhile answers probes: /livez passes, and all others fail with the
// reason of the wait. `parts.clients` is the network of the probes. Returns false if a signal has ended the wait.
Result<bool> arrive(const config::Config& config, const node::Options& options, const Entrance::Parts& parts,
                    std::function<Result<node::Backup>()> read_backup);

// The same for Node::check_start(), which also applies without a cluster file.
Result<bool> await_place(const config::Config& config, node::Node& node, const Entrance::Parts& parts);

}  // namespace witan::server::founding
