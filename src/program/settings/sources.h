// ConfigSources: the environment and the files from which settings are read.
#pragma once

#include <functional>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "foundation/os/interfaces.h"
#include "program/settings/config.h"

namespace witan::config {

// Tests replace all members. Config::reread keeps a copy.
struct ConfigSources {
  std::function<std::optional<std::string>(const std::string& name)> environment;
  std::function<Result<std::string>(const std::string& path)> read_file;
  // Returns the names in a directory; an error for other paths.
  std::function<Result<std::vector<std::string>>(const std::string& path)> list;
  std::function<std::vector<os::InterfaceAddress>()> interfaces;
  std::string host_name;
  std::vector<std::string> variables{};                                        // the names in the environment
  std::function<bool(const std::string&, const std::string&)> is_same_host{};  // may be null
  Refusals refusals{};
  std::function<std::string(const std::string& host)> own_address_towards{};  // may be null
  // For ZooKeeper's files, which may be in Latin-1. `read_file` accepts only UTF-8.
  std::function<Result<std::string>(const std::string& path)> read_java_file = read_file;
};

// Applies the WITAN_ variables of the settings `known`.
Result<> apply_environment(Config& config, const ConfigSources& sources, std::span<const Setting> known = settings());
// Reads the files of consul-definitions, config-dir and zookeeper-sasl-users, if these settings are used.
Result<> read_named_files(Config& config, const ConfigSources& sources);

// Returns the paths of the .json and .hcl files in a directory in lexical order, or `path` if it is no directory.
// With `any_name`, other files count, too.
std::vector<std::string> files_at(const std::string& path, const ConfigSources& sources, bool any_name = false);

}  // namespace witan::config
