// ConfigSources: the environment and the files from which settings are read.
#pragma once

#include <optional>
#include <string>

#include "base/function.h"
#include "base/result.h"
#include "config/config.h"

namespace witan::config {

// Tests replace both functions.
struct ConfigSources {
  Function<std::optional<std::string>(const std::string& name)> environment;
  Function<Result<std::string>(const std::string& path)> read_file;
};

// Applies the WITAN_ variables of all settings.
Result<> apply_environment(Config& config, ConfigSources& sources);
// Reads the files of consul-definitions and zookeeper-sasl-users, if these settings are used.
Result<> read_named_files(Config& config, ConfigSources& sources);

}  // namespace witan::config
