// The command that runs a member, in any dialect, as the source of the settings of another command:
//   witan restore backup.db -- zookeeper zoo.cfg
#pragma once

#include <optional>
#include <string>
#include <vector>
#include "program/main/command_line.h"

namespace witan::server {

// Removes `--` and the server's command from the arguments of `witan backup`, `restore` or `recover`, and returns the
// settings of that server. For `backup` and `recover`, adds --data-dir instead. Changes no other arguments.
Result<std::optional<config::Config>> take_server_command(std::vector<std::string>& arguments,
                                                          config::ConfigSources& sources);

}  // namespace witan::server
