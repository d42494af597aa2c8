// `witan member can-stop`: tells by its exit code whether the cluster keeps a working quorum without a member.
#pragma once

#include <string>

#include "program/cli/client_command.h"
#include "program/cli/query_cluster.h"

namespace witan::cli {

// Returns the reason why the member with this name or id must keep running; empty if the member can stop. `patience`
// is the time in which the cluster must accept a write. Errors: NotFound and Invalid, for the name; Refused, for the
// credentials; Unavailable.
Result<std::string> find_obstacle(const ClusterQuery& query, const std::string& name, Duration patience);

int run_can_stop(const Client& client, const ClientCommand& command, const Arguments& arguments);

}  // namespace witan::cli
