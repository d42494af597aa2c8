#include "config/sources.h"

#include <fmt/format.h>

#include "config/definitions_file.h"

namespace witan::config {
namespace {

Result<> read_consul_definitions(ConsulConfig& consul, ConfigSources& sources) {
  if (consul.definitions_file.empty()) return {};
  const std::string contents = TRY(sources.read_file(consul.definitions_file));
  return read_definitions_file(consul.definitions_file, contents, consul.options);
}

}  // namespace

Result<> apply_environment(Config& config, ConfigSources& sources) {
  for (const Setting& setting : settings()) {
    const std::string variable = environment_name(setting.name);
    const std::optional<std::string> text = sources.environment(variable);
    if (!text) continue;
    TRY(apply_setting(config, setting, *text, fmt::format("{}={}", variable, *text)));
  }
  return {};
}

Result<> read_named_files(Config& config, ConfigSources& sources) {
  TRY(read_consul_definitions(config.consul, sources));
  if (config.zookeeper.sasl_file.empty()) return {};
  const std::string contents = TRY(sources.read_file(config.zookeeper.sasl_file));
  config.zookeeper.sasl_users = TRY(parse_sasl_users(config.zookeeper.sasl_file, contents));
  for (const auto& [user, password] : *config.zookeeper.sasl_users) {
    if (trimmed(user) == user && trimmed(password) == password) continue;
    config.warnings.push_back(fmt::format("{}: the spaces around the name or the password of '{}' are part of them",
                                          config.zookeeper.sasl_file, user));
  }
  return {};
}

}  // namespace witan::config
