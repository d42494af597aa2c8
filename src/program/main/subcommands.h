// Declares the rows of the command table to CLI11, and reads their arguments.
#pragma once

#include <string>

#include "foundation/base/result.h"
#include "program/main/command_table.h"

namespace witan::server {

// Adds the first word of the family's commands.
CLI::App& declare_family(CLI::App& app, const Family& family);
// Adds the further words and all flags. `first` then refers to `connection`.
void declare_rows(CLI::App& first, const Family& family, ConnectionFlags& connection);

// Leaves Arguments::program empty. Errors: Invalid, with a line about the wrong argument.
Result<cli::Arguments> read_arguments(const CLI::App& command, const cli::Subcommand& subcommand);

// Explains the mistake if a program follows the other arguments of `witan lock` or `witan elect` without --. Otherwise
// returns an empty text. `command` may be any parsed command.
std::string misplaced_program(const CLI::App& command);

}  // namespace witan::server
