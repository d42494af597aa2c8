// `witan member can-stop`: tells by its exit code whether the cluster keeps a working quorum without a member.
#pragma once

#include "program/cli/client_command.h"

namespace witan::cli {

int run_can_stop(const Client& client, const ClientCommand& command, const Arguments& arguments);

}  // namespace witan::cli
