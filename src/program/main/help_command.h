// `witan help [COMMAND [SUBCOMMAND]]`.
#pragma once

#include "program/main/command_line.h"

namespace witan::server {

CLI::App* declare_help(CLI::App& app);

// `help` is the parsed result of declare_help(). The exit code is 2 for an unknown name.
Invocation show_help(const CLI::App& help, config::ConfigSources& sources);

}  // namespace witan::server
