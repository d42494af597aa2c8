// Tells a restore that is still to come from a new server that still has the setting --restore-from (core M21). No I/O.
//
// Both are empty, have the cluster file, and find a running cluster. A drill may even have the names of the members. So
// only the origin of that cluster counts: a server that joined any other cluster would ignore the restore.
#pragma once

#include <string>

#include "core/node/founding/verdict.h"

namespace witan::node::founding {

// Returns the reason for which this server must not join the cluster that has answered in `round`, or else nothing.
std::string drill_obstacle(const BootstrapState& known, const Round& round);

}  // namespace witan::node::founding
