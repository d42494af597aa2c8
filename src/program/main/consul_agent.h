// run_consul(): the program under the name `consul`, and `witan consul`.
#pragma once

#include <span>
#include <string>

#include "program/main/command_line.h"

namespace witan::server {

// `words` follow the name. Returns the exit code.
int run_consul(std::span<const std::string> words, config::ConfigSources& sources);

}  // namespace witan::server
