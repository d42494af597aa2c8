// `witan check`: tells whether the settings of another server would start Witan.
#pragma once

#include <string>
#include <vector>
#include "program/settings/sources.h"

namespace witan::server {

// `words` follow `check`. Returns the exit code.
int run_check(std::vector<std::string> words, config::ConfigSources sources);

}  // namespace witan::server
