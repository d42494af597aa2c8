// The settings of a server as flags of a command, and the order of all their sources.
#pragma once

#include "program/main/command_table.h"

namespace witan::server {

void declare_settings(CLI::App& command, CommandRow::Settings which);
bool has_setting_flags(const Parsed& parsed);

// Reads the file of --config or the zoo.cfg, then the environment, and then the flags.
Result<config::Config> read_config(const Parsed& parsed);
// The same for a member that starts with existing data, whose flags may have the URLs of etcd's flags.
Result<config::Config> read_founder(const Parsed& parsed);

}  // namespace witan::server
