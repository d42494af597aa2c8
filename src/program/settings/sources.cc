#include "program/settings/sources.h"

#include <algorithm>

#include <fmt/format.h>

#include "foundation/base/text.h"
#include "program/settings/definitions_file.h"

namespace witan::config {
namespace {

Result<> read_consul_definitions(Config& config, const ConfigSources& sources) {
  const ConsulConfig& consul = config.consul;
  std::vector<std::string> paths;
  if (!consul.definitions_dir.empty()) paths = files_at(consul.definitions_dir, sources);
  if (!consul.definitions_file.empty()) paths.push_back(consul.definitions_file);
  FileDefinitions definitions;
  for (const std::string& path : paths) {
    const std::string contents = TRY(sources.read_file(path));
    TRY(read_definitions_file(path, contents, definitions));
  }
  return add_definitions(config, std::move(definitions));
}

}  // namespace

Result<> apply_environment(Config& config, const ConfigSources& sources, std::span<const Setting> known) {
  const auto either = [&](const char* capitals, const char* small) {
    const std::string preferred = sources.environment(capitals).value_or("");
    return preferred.empty() ? sources.environment(small).value_or("") : preferred;
  };
  config.consul.options.proxies = {either("HTTP_PROXY", "http_proxy"), either("HTTPS_PROXY", "https_proxy"),
                                   either("NO_PROXY", "no_proxy")};
  for (const Setting& setting : known) {
    const std::string variable = environment_name(setting.name);
    const std::optional<std::string> text = sources.environment(variable);
    if (!text) continue;
    TRY(sources.refusals.note(apply_setting(config, setting, *text, fmt::format("{}={}", variable, *text))));
  }
  return {};
}

Result<> read_named_files(Config& config, const ConfigSources& sources) {
  TRY(read_consul_definitions(config, sources));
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

std::vector<std::string> files_at(const std::string& path, const ConfigSources& sources, bool any_name) {
  Result<std::vector<std::string>> names = sources.list(path);
  if (!names) return {path};
  std::ranges::sort(*names);
  std::vector<std::string> files;
  for (const std::string& name : *names) {
    const std::string file = fmt::format("{}{}{}", path, path.ends_with('/') ? "" : "/", name);
    if ((any_name || name.ends_with(".json") || name.ends_with(".hcl")) && !sources.list(file)) files.push_back(file);
  }
  return files;
}

}  // namespace witan::config
