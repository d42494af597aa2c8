#include "program/main/setting_flags.h"

#include <algorithm>
#include <map>
#include <utility>

#include <fmt/format.h>
#include <CLI/CLI.hpp>

#include "foundation/os/files/private_file.h"
#include "program/settings/agent_config.h"
#include "program/settings/cluster_settings.h"
#include "program/settings/etcd/urls.h"
#include "program/settings/zoo_file.h"
#include "program/settings/zoo_own_host.h"
#include "program/settings/zoo_script_properties.h"

namespace witan::server {
namespace {

using Settings = CommandRow::Settings;

// The settings of a command, unparsed.
struct GivenSettings {
  std::span<const config::Setting> known() const { return is_agent ? config::agent_settings() : config::settings(); }

  std::map<std::string_view, std::string> given{};  // by flags
  std::string config_path{};                        // of --config
  std::string zoo_path{};                           // of `witan zookeeper`
  std::vector<std::string> defined{};               // the -D properties of `witan zookeeper`
  bool is_agent = false;
  bool is_serve = false;
};

std::vector<const config::Setting*> settings_among(Settings which) {
  constexpr std::string_view kOfNewDirectory[] = {"name",           "data-dir",        "peer-listen",
                                                  "peer-advertise", "initial-cluster", "initial-cluster-token"};
  std::vector<const config::Setting*> chosen;
  if (which == Settings::None) return chosen;
  for (const config::Setting& setting : which == Settings::OfAgent ? config::agent_settings() : config::settings()) {
    const bool makes_directory = which == Settings::OfNewDirectory || which == Settings::OfEtcdImport;
    if (makes_directory && std::ranges::count(kOfNewDirectory, setting.name) == 0) continue;
    if (which == Settings::OfOldDirectory && setting.name != "data-dir" && setting.name != "written-by") continue;
    chosen.push_back(&setting);
  }
  return chosen;
}

GivenSettings given_settings_of(const Parsed& parsed) {
  const std::string name = parsed.command.get_name();
  const bool reads_zoo_file = parsed.row.settings == Settings::OfServer && name == "zookeeper";
  GivenSettings settings{.config_path = parsed.arguments.text("--config"),
                         .zoo_path = reads_zoo_file ? parsed.arguments.text("FILE") : "",
                         .defined = parsed.arguments.all("-D"),
                         .is_agent = parsed.row.settings == Settings::OfAgent,
                         .is_serve = name == "serve"};
  for (const config::Setting* setting : settings_among(parsed.row.settings)) {
    const CLI::Option* const option = parsed.command.get_option("--" + std::string(setting->name));
    if (option->count() > 0) settings.given[setting->name] = option->as<std::string>();
  }
  return settings;
}

Result<> apply_configuration_file(config::Config& config, const GivenSettings& arguments,
                                  const config::ConfigSources& sources) {
  if (!arguments.zoo_path.empty()) {
    warn_of_script_properties(config, arguments.zoo_path, arguments.defined, sources);
    Function<Result<std::string>(const std::string&)> read_file = [&](const std::string& path) {
      return sources.read_java_file(path);
    };
    return apply_zoo_file(config, arguments.zoo_path, arguments.defined, read_file);
  }
  const std::string path =
      arguments.config_path.empty() ? sources.environment("WITAN_CONFIG").value_or("") : arguments.config_path;
  if (path.empty()) return {};
  const std::string contents = TRY(sources.read_file(path));
  TRY(apply_file(config, path, contents, arguments.known()));
  // The file is the first source, so it has set all settings that are given by now.
  for (const config::Setting& setting : arguments.known()) {
    if (setting.value != "SECRET" || !config.given.contains(std::string(setting.name))) continue;
    return os::check_private(path, fmt::format("the {} in", setting.name));
  }
  return {};
}

// Later sources override earlier ones: file, environment, flags. `arguments` has only the flags that were given.
Result<config::Config> apply_sources(config::Config config, const GivenSettings& arguments,
                                     const config::ConfigSources& sources) {
  config.refusals = sources.refusals;
  TRY(apply_configuration_file(config, arguments, sources));
  TRY(apply_environment(config, sources, arguments.known()));
  for (const config::Setting& setting : arguments.known()) {
    if (!arguments.given.contains(setting.name)) continue;
    const std::string& text = arguments.given.at(setting.name);
    TRY(apply_setting(config, setting, text, fmt::format("--{} {}", setting.name, text)));
  }
  return config;
}

// A cluster file changes the defaults, and any source may name it. The text of a file is kept for the second reading,
// because the file may be a pipe.
Result<config::Config> apply_sources_of_serve(const GivenSettings& arguments, config::ConfigSources sources) {
  std::optional<Result<std::string>> text;
  sources.read_file = [&text, read = sources.read_file](const std::string& path) {
    return text ? *text : text.emplace(read(path));
  };
  const config::Config given = TRY(apply_sources({.name = ""}, arguments, sources));
  if (given.cluster.path.empty()) return apply_sources({}, arguments, sources);
  config::Config config = TRY(defaults_with_cluster_file(given, sources));
  config = TRY(apply_sources(config, arguments, sources));
  TRY(complete_from_cluster_file(config, sources));
  return config;
}

Result<config::Config> read_sources(const GivenSettings& arguments, const config::ConfigSources& sources) {
  config::Config config = arguments.is_agent ? default_agent_config(sources) : config::Config();
  config =
      TRY(arguments.is_serve ? apply_sources_of_serve(arguments, sources) : apply_sources(config, arguments, sources));
  if (arguments.is_agent) TRY(complete_agent_config(config, sources));
  // A list of names is a narrower rule than the comparison of hosts, and also works behind NAT.
  if (arguments.is_serve && config.tls.peers.allowed_names.empty() && !config.insecure_peers) {
    config.tls.peers.compared_hosts = os::ComparedHosts::All;
    config.tls.peers.always_compares_hosts = true;
  }
  TRY(read_named_files(config, sources));
  name_own_server(config, sources);
  TRY(arguments.is_agent ? check_client_agent(config) : check(config));
  config.reread = [arguments, sources] { return read_sources(arguments, sources); };
  return config;
}

}  // namespace

void declare_settings(CLI::App& command, Settings which) {
  for (const config::Setting* setting : settings_among(which)) {
    const std::string flag = "--" + std::string(setting->name);
    if (setting->value.empty()) {
      command.add_flag(flag)->description(std::string(setting->help));
      continue;
    }
    const bool has_alias = which == Settings::OfEtcdImport && setting->name == "peer-advertise";
    CLI::Option* const option = command.add_option(flag + (has_alias ? ",--initial-advertise-peer-urls" : ""));
    option->description(std::string(setting->help))->type_name(std::string(setting->value));
    if (setting->name == "federate") option->multi_option_policy(CLI::MultiOptionPolicy::Join);
    if (setting->name == "node-meta") option->join(',');
  }
}

bool has_setting_flags(const Parsed& parsed) { return !given_settings_of(parsed).given.empty(); }

Result<config::Config> read_config(const Parsed& parsed) {
  return read_sources(given_settings_of(parsed), parsed.sources);
}

Result<config::Config> read_founder(const Parsed& parsed) {
  GivenSettings settings = given_settings_of(parsed);
  for (const auto& [flag, convert] : {std::pair("peer-advertise", &config::peer_address_of),
                                      std::pair("initial-cluster", &config::initial_cluster_of)}) {
    const auto text = settings.given.find(flag);
    const bool has_urls = text != settings.given.end() && text->second.contains("://");
    if (has_urls) text->second = convert(text->second).value_or(text->second);
  }
  config::Config config = TRY(read_sources(settings, parsed.sources));
  // The member's own address is already in the initial cluster.
  if (!settings.given.contains("peer-advertise") && !parsed.sources.environment("WITAN_PEER_ADVERTISE")) {
    for (const config::NamedAddress& member : config.initial_cluster) {
      if (member.name == config.name) config.peer_advertise = member.address;
    }
  }
  return config;
}

}  // namespace witan::server
