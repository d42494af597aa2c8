// Declares the parameters of a cli::Subcommand to CLI11, and reads its arguments.
#pragma once

#include "foundation/base/result.h"
#include "program/cli/subcommand.h"

namespace CLI {
class App;
}

namespace witan::server {

void declare_parameters(CLI::App& command, const cli::Subcommand& subcommand);

// Leaves Arguments::program empty. Errors: Invalid, with a line about the wrong argument.
Result<cli::Arguments> read_arguments(const CLI::App& command, const cli::Subcommand& subcommand);

}  // namespace witan::server
