// `witan services NAME --follow FILE`.
#pragma once

#include "program/cli/client_command.h"
#include "program/cli/subcommand.h"

namespace witan::cli {

// Keeps the file up to date until a signal, and returns the exit code.
int follow_service_file(const Client& client, const ClientCommand& command, const Arguments& arguments);

}  // namespace witan::cli
