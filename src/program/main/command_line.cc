#include "program/main/command_line.h"

#include <algorithm>
#include <functional>
#include <iterator>
#include <map>
#include <utility>

#include <fmt/format.h>
#include <CLI/CLI.hpp>

#include "foundation/base/printable.h"
#include "program/cli/idle_flags.h"
#include "program/cli/recovery/archive_reading.h"
#include "program/cli/recovery/moment.h"
#include "program/cli/status.h"
#include "program/main/client_commands.h"
#include "program/main/completion.h"
#include "program/main/help_command.h"
#include "program/main/help_text.h"
#include "program/main/server_command.h"
#include "program/main/switches.h"
#include "program/server/version.h"
#include "program/settings/agent_config.h"
#include "program/settings/cluster_settings.h"
#include "program/settings/etcd/urls.h"
#include "program/settings/values.h"
#include "program/settings/zoo_file.h"
#include "program/settings/zoo_own_host.h"
#include "program/settings/zoo_reading.h"
#include "program/settings/zoo_script_properties.h"
#include "services/status/condition.h"

namespace witan::server {
namespace {

constexpr std::string_view kExamples = R"(Examples:
  witan init cluster.secret --seeds witan.example.net --founders n1,n2,n3
      creates the file of a secured cluster, and the context with which further commands reach that cluster
  witan serve --cluster cluster.secret
      founds, joins or restarts a member of that cluster; the command is the same on every machine
  witan grant shop --write /shop/
      writes shop.context, with which an application may use the keys below /shop/
  witan put greeting hello
      writes a key, as `etcdctl put greeting hello` does
  witan lock /locks/backup -- echo "only one machine does this now"
      runs a program on one machine at a time

`witan help COMMAND` shows the flags, examples and exit codes of a command.
)";

constexpr std::string_view kServeExamples = R"(Examples:
  witan serve --cluster cluster.secret
      founds, joins or restarts a member of the cluster of `witan init`; the command is the same on every machine
  witan serve --config /etc/witan/witan.toml
      reads the settings from a file, for example cluster = "/etc/witan/cluster.secret"
  witan serve
      for trials: runs one server without TLS and access control on 127.0.0.1, with its data in ./witan-data
)";

constexpr std::string_view kZooKeeperHelp =
    R"(Opens only the ports in the file: clientPort, the first port of server.N if there are several servers, and
the AdminServer's port with admin.serverPort or admin.enableServer=true. Data is stored in dataDir/witan. Settings of
witan serve, as flags or in the environment, override the file; --etcd-listen ADDRESS also serves etcd clients.

Examples:
  witan zookeeper /etc/zookeeper/conf/zoo.cfg
      runs a server for ZooKeeper clients, as configured in the file
  witan zookeeper zoo.cfg -Djava.security.auth.login.config=/etc/zookeeper/jaas.conf
      also accepts the SASL users or the Kerberos keytab in the section Server of jaas.conf
  witan zookeeper zoo.cfg -Dzookeeper.DigestAuthenticationProvider.superDigest=super:D/InIHSb7yEEbrWz8b9l71RjZJU=
      also applies a property, as zkServer.sh does with those in SERVER_JVMFLAGS
)";

constexpr std::string_view kSourcesHelp =
    R"(Every setting can also be given in a TOML file (--config), as its name without the dashes, and in the
environment, as WITAN_ and its name in capitals (WITAN_DATA_DIR). Flags override the environment, and the environment
overrides the file. Sizes may be written 64MiB, durations 1h30m, addresses with or without http://. --initial-cluster,
-state and -token are read only while the data directory is empty.
)";

constexpr std::string_view kAgentFooter =
    R"(The agent is no member. It finds a live member by itself, so programs on this machine need only the agent's
address. Settings can also be given in a TOML file (--config) and in the environment (WITAN_ENDPOINTS), as for witan
serve. SIGHUP reads the definitions again. After a stop the node is failed; `witan consul leave` removes the node.

Examples:
  witan agent --context worker1.context
      serves Consul's HTTP API on 127.0.0.1:8500 and DNS on 127.0.0.1:8600; `witan grant --agent` writes the context
  witan agent --context worker1.context --config-dir /etc/witan/agent.d --node-meta rack=r1
      also registers the services and checks in the files of this directory
)";

Invocation usage_error(std::string_view what) {
  return {.text = fmt::format("witan: {}\n", printable(what)), .exit_code = 2};
}

// The settings of a command, unparsed.
struct Arguments {
  std::map<std::string_view, std::string> given;
  std::string config_path;           // of `witan serve`
  std::string zoo_path;              // of `witan zookeeper`
  std::vector<std::string> defined;  // the -D properties of `witan zookeeper`
  bool is_agent = false;
  bool is_serve = false;

  std::span<const config::Setting> known() const { return is_agent ? config::agent_settings() : config::settings(); }
};

constexpr auto kEverySetting = [](const config::Setting&) { return true; };

bool is_import_of_etcd(const CLI::App& command) { return command.get_name() == "etcd"; }

void declare_settings(CLI::App& command, Arguments& arguments, bool (*wanted)(const config::Setting&)) {
  for (const config::Setting& setting : arguments.known()) {
    if (!wanted(setting)) continue;
    std::string& text = arguments.given[setting.name];
    if (setting.value.empty()) {
      command.add_flag("--" + std::string(setting.name), text, std::string(setting.help));
      continue;
    }
    const std::string_view alias = setting.name == "peer-advertise" ? ",--initial-advertise-peer-urls" : "";
    CLI::Option* const option = command.add_option(
        fmt::format("--{}{}", setting.name, is_import_of_etcd(command) ? alias : ""), text, std::string(setting.help));
    option->type_name(std::string(setting.value));
    if (setting.name == "federate") option->multi_option_policy(CLI::MultiOptionPolicy::Join);
  }
}

CLI::App* declare_serve(CLI::App& app, Arguments& arguments) {
  CLI::App* serve = app.add_subcommand("serve", "Run a server, alone or as a member of a cluster.");
  serve->footer("\n" + std::string(kSourcesHelp) + "\n" + std::string(kServeExamples));
  serve->allow_extras();
  serve->add_option("--config", arguments.config_path, "a TOML file with any of these settings")->type_name("FILE");
  declare_settings(*serve, arguments, kEverySetting);
  return serve;
}

CLI::App* declare_agent(CLI::App& app, Arguments& arguments) {
  CLI::App* agent = app.add_subcommand("agent", "Run this machine's agent for Consul clients, DNS and health checks.");
  agent->footer("\n" + std::string(kAgentFooter));
  agent->allow_extras();
  agent->add_option("--config", arguments.config_path, "a TOML file with any of these settings")->type_name("FILE");
  declare_settings(*agent, arguments, kEverySetting);
  agent->get_option("--node-meta")->join(',');
  return agent;
}

CLI::App* declare_zookeeper(CLI::App& app, Arguments& arguments) {
  CLI::App* zookeeper = app.add_subcommand("zookeeper", "Run a server with a ZooKeeper configuration file.");
  zookeeper->footer("\n" + std::string(kZooKeeperHelp));
  zookeeper->allow_extras();
  zookeeper->add_option("FILE", arguments.zoo_path, "zoo.cfg")->required();
  zookeeper->add_option("-D", arguments.defined, "a Java property of the ZooKeeper server; may be repeated")
      ->type_name("NAME=VALUE")
      ->allow_extra_args(false)
      ->multi_option_policy(CLI::MultiOptionPolicy::TakeAll);
  declare_settings(*zookeeper, arguments, kEverySetting);
  return zookeeper;
}

// Returns the parsed command of a family, or `command` itself. Appends the further words to `name`.
const CLI::App& innermost_command(const CLI::App& command, std::string& name) {
  if (command.get_subcommands(nullptr).size() <= 1 || command.get_subcommands().empty()) return command;
  const CLI::App& part = *command.get_subcommands().front();
  name += ' ' + part.get_name();
  return innermost_command(part, name);
}

std::string unknown_argument(const std::string& word, const CLI::App& first) {
  std::string name = first.get_name();
  const CLI::App& command = innermost_command(first, name);
  if (const std::string program = misplaced_program(command); !program.empty()) return program;
  const size_t begin = word.find_first_not_of('-');
  if (begin == 0 || begin == std::string::npos) {
    return fmt::format("unexpected argument '{}'; see witan {} --help", word, name);
  }
  const std::string flag = word.substr(0, word.find('='));
  std::vector<std::string> names;
  for (const CLI::Option* option : command.get_options())
    std::ranges::copy(option->get_lnames(), std::back_inserter(names));
  const std::string_view near = config::nearest_name(std::string_view(flag).substr(begin), names);
  if (near.empty()) return fmt::format("unknown flag {}; witan {} --help lists all flags", flag, name);
  if (flag == fmt::format("--{}", near)) return fmt::format("flags follow the command: witan {} {} …", name, word);
  return fmt::format("unknown flag {}; is --{} meant?", flag, near);
}

std::string unknown_command(const std::string& word, const CLI::App& app) {
  std::vector<std::string> names;
  for (const CLI::App* command : app.get_subcommands(nullptr)) names.push_back(command->get_name());
  names.insert(names.end(), {"--help", "--version"});
  const std::string suggestion = suggestion_for(word, names);
  return fmt::format("unknown command '{}'{}", word,
                     suggestion.empty() ? "; witan --help lists the commands" : suggestion);
}

Result<> apply_configuration_file(config::Config& config, const Arguments& arguments,
                                  const config::ConfigSources& sources) {
  if (!arguments.zoo_path.empty()) {
    warn_of_script_properties(config, arguments.zoo_path, arguments.defined, sources);
    Function<Result<std::string>(const std::string&)> read_file = [&](const std::string& path) {
      return sources.read_file(path);
    };
    return apply_zoo_file(config, arguments.zoo_path, arguments.defined, read_file);
  }
  const std::string path =
      arguments.config_path.empty() ? sources.environment("WITAN_CONFIG").value_or("") : arguments.config_path;
  if (path.empty()) return {};
  const std::string contents = TRY(sources.read_file(path));
  return apply_file(config, path, contents, arguments.known());
}

// Later sources override earlier ones: file, environment, flags. `arguments` has only the flags that were given.
Result<config::Config> apply_sources_once(config::Config config, const Arguments& arguments,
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

// The data directory decides how a zoo.cfg is read, and any source may name that directory.
Result<config::Config> apply_sources(config::Config defaults, const Arguments& arguments,
                                     const config::ConfigSources& sources) {
  config::Config config = TRY(apply_sources_once(defaults, arguments, sources));
  if (arguments.zoo_path.empty() || !needs_loose_reading(config.data_dir, sources)) return config;
  defaults.zookeeper.reads_loosely = true;
  return apply_sources_once(std::move(defaults), arguments, sources);
}

// A cluster file changes the defaults, and any source may name it. The text of a file is kept for the second reading,
// because the file may be a pipe.
Result<config::Config> apply_sources_of_serve(const Arguments& arguments, config::ConfigSources sources) {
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

Result<config::Config> read_sources(const Arguments& arguments, const config::ConfigSources& sources) {
  config::Config config = arguments.is_agent ? default_agent_config(sources) : config::Config();
  config =
      TRY(arguments.is_serve ? apply_sources_of_serve(arguments, sources) : apply_sources(config, arguments, sources));
  if (arguments.is_agent) TRY(complete_agent_config(config, sources));
  TRY(read_named_files(config, sources));
  name_own_server(config, sources);
  TRY(arguments.is_agent ? check_client_agent(config) : check(config));
  config.reread = [arguments, sources] { return read_sources(arguments, sources); };
  return config;
}

Result<config::Config> read_config(Arguments arguments, const CLI::App& command, const config::ConfigSources& sources) {
  arguments.is_serve = command.get_name() == "serve";
  std::erase_if(arguments.given, [&](const auto& flag) { return command.count("--" + std::string(flag.first)) == 0; });
  return read_sources(arguments, sources);
}

std::string one_line(std::string text) {
  std::ranges::replace(text, '\n', ' ');
  while (text.ends_with(' ')) text.pop_back();
  return text;
}

// The arguments of `witan import zookeeper`.
struct ImportArguments {
  ImportZookeeper options;
  bool dry_run = false;
  Arguments member;
  const CLI::App* command = nullptr;
};

// Whether the setting influences the contents of a new data directory.
bool affects_new_directory(const config::Setting& setting) {
  constexpr std::string_view kNames[] = {"name",           "data-dir",        "peer-listen",
                                         "peer-advertise", "initial-cluster", "initial-cluster-token"};
  return std::ranges::find(kNames, setting.name) != std::end(kNames);
}

CLI::App* declare_import(CLI::App& app, ImportArguments& arguments) {
  CLI::App* import = app.add_subcommand("import", "Import the data of another service.");
  import->require_subcommand(1);
  CLI::App* zookeeper = import->add_subcommand(
      "zookeeper",
      "Create a cluster of one member from ZooKeeper's snapshots and transaction logs: nodes, ACLs, sessions.");
  zookeeper->add_option("DIR", arguments.options.data_dir, "dataDir of zoo.cfg; no server may be running on it")
      ->required();
  zookeeper
      ->add_option("--data-log-dir", arguments.options.data_log_dir,
                   "dataLogDir of zoo.cfg, if it has one; DIR itself if no transaction log exists")
      ->type_name("DIR");
  zookeeper->add_flag("--dry-run", arguments.dry_run, "read and check all data and print a report; change nothing");
  zookeeper->add_flag("--json", arguments.options.json, "with --dry-run: print all contents as JSON");
  declare_settings(*zookeeper, arguments.member, affects_new_directory);
  arguments.command = zookeeper;
  return import;
}

CLI::App* declare_key(CLI::App& app, MakeKey& options) {
  CLI::App* key = app.add_subcommand("key", "Create a cluster key, with which the members authenticate each other.");
  key->footer(R"(
Copy the file to every member and start each with --cluster-key-file FILE. The file must belong to the user who runs
the member and must not be accessible to others. It may have several keys, one per line: a member uses the first key
that both sides have. To change the key without a stop, `witan key >> FILE`, copy it to all members, restart them one
by one, remove the old line from all copies, and restart them one by one again.
)");
  key->add_option("FILE", options.path, "the new file, which must not exist (default: print the key)");
  return key;
}

Invocation import_zookeeper(ImportArguments arguments, config::ConfigSources& sources) {
  if (arguments.dry_run) return {.import_zookeeper = std::move(arguments.options)};
  if (arguments.options.json) return usage_error("--json is for --dry-run: an import prints what it did");
  Result<config::Config> config = read_config(arguments.member, *arguments.command, sources);
  if (!config) return usage_error(one_line(config.error().message));
  if (config->zookeeper.root != "/") {
    return usage_error(fmt::format("an import fills the whole tree, but --zookeeper-root is {}: remove this setting",
                                   config->zookeeper.root));
  }
  arguments.options.target = std::move(*config);
  return {.import_zookeeper = std::move(arguments.options)};
}

constexpr std::string_view kBumpHelp =
    "raise the revision by N and compact there, so that watches and caches of clients that have seen the old "
    "cluster start again; 1000000000 is enough unless the cluster was restored after this backup was taken";

CLI::Option* add_bump(CLI::App& command, int64_t& bump) {
  return command.add_option("--bump-revision", bump, std::string(kBumpHelp))
      ->type_name("N")
      ->check(CLI::Range(int64_t{1}, int64_t{1} << 60));
}

void add_session_flags(CLI::App& command, SessionFlags& flags) {
  CLI::Option* const end_sessions =
      command.add_flag("--end-sessions", flags.end_sessions,
                       "for clients that still run: raise the revision, refuse all leases and sessions, and hold "
                       "writes until their owners must have noticed");
  const auto read_hold = [&flags](const std::string& text) {
    // The upper limit catches a wrong unit, because no command shortens a hold.
    const Duration hold = config::parse_duration(text).value_or(Duration::zero());
    if (hold < milliseconds(1) || hold > seconds(3600)) {
      throw CLI::ValidationError("--hold-writes", "expected a time between 1ms and 1h, such as 30s");
    }
    flags.hold_writes = hold;
  };
  command
      .add_option_function<std::string>(
          "--hold-writes", read_hold,
          "how long --end-sessions holds writes (default: the longest TTL in the data, at least 1m and at most 5m)")
      ->type_name("TIME")
      ->needs(end_sessions);
}

// The arguments of `witan restore`.
struct RestoreArguments {
  Restore options;
  std::string to;
  std::optional<config::Config> server;  // of the words after --
  bool dry_run = false;
  Arguments member;
};

CLI::App* declare_restore(CLI::App& app, RestoreArguments& arguments) {
  CLI::App* restore = app.add_subcommand("restore", "Create a new cluster from a backup or an archive.");
  restore->footer(
      "\nFor several members, run it on each with the same FILE, --initial-cluster and --initial-cluster-token, then\n"
      "start them. The data directory must be empty. `witan serve` takes the same settings afterwards.\n"
      "For other dialects, append the command of the server: `-- etcd FLAGS`, `-- zookeeper zoo.cfg` or\n"
      "`-- consul agent FLAGS`.\n"
      "Add --end-sessions, unless all clients are stopped.\n");
  restore
      ->add_option("FILE", arguments.options.file,
                   "a file of `witan backup`, or a directory of `witan archive`; also s3://")
      ->required();
  restore->add_option("--to", arguments.to, "the moment in an archive (default: the newest one)")
      ->type_name(std::string(cli::kMomentHelp));
  restore->add_option("--key-file", arguments.options.key_file, std::string(cli::kKeyFileHelp))->type_name("FILE");
  restore->add_option("--history", arguments.options.history, std::string(cli::kHistoryFlagHelp))->type_name("ID");
  restore->add_flag("--json", arguments.options.json, "print the report as JSON");
  restore->add_flag("--dry-run", arguments.dry_run, "check the whole file and print a report; write nothing");
  add_bump(*restore, arguments.options.revision_bump);
  add_session_flags(*restore, arguments.options.sessions);
  restore->add_option("--config", arguments.member.config_path, "a TOML file with settings of witan serve")
      ->type_name("FILE");
  declare_settings(*restore, arguments.member, affects_new_directory);
  return restore;
}

// The settings of a member that starts with existing data. The flags may have the URLs of etcd's flags.
Result<config::Config> read_founder(Arguments arguments, const CLI::App& command,
                                    const config::ConfigSources& sources) {
  for (const auto& [flag, convert] : {std::pair("peer-advertise", &config::peer_address_of),
                                      std::pair("initial-cluster", &config::initial_cluster_of)}) {
    std::string& text = arguments.given.at(flag);
    if (text.contains("://")) text = convert(text).value_or(text);
  }
  config::Config config = TRY(read_config(arguments, command, sources));
  // The member's own address is already in the initial cluster.
  if (command.count("--peer-advertise") == 0 && !sources.environment("WITAN_PEER_ADVERTISE")) {
    for (const config::NamedAddress& member : config.initial_cluster) {
      if (member.name == config.name) config.peer_advertise = member.address;
    }
  }
  return config;
}

Invocation restore(RestoreArguments arguments, const CLI::App& command, config::ConfigSources& sources) {
  if (command.count("--to") > 0) {
    const Result<undo::Moment> to = cli::parse_moment("--to", arguments.to);
    if (!to) return usage_error(to.error().message);
    arguments.options.to = *to;
  }
  if (arguments.dry_run) return {.restore = std::move(arguments.options)};
  const auto is_given = [&](const auto& flag) { return command.count("--" + std::string(flag.first)) > 0; };
  if (arguments.server && (command.count("--config") > 0 || std::ranges::any_of(arguments.member.given, is_given))) {
    return usage_error("the command after -- has all settings of the member: remove those before it");
  }
  Result<config::Config> config =
      arguments.server ? *arguments.server : read_founder(arguments.member, command, sources);
  if (!config) return usage_error(one_line(config.error().message));
  arguments.options.has_name = command.count("--name") > 0 || config->name != config::Config().name;
  arguments.options.target = std::move(*config);
  return {.restore = std::move(arguments.options)};
}

// The arguments of `witan import etcd`.
struct ImportEtcdArguments {
  ImportEtcd options;
  bool dry_run = false;
  Arguments member;
};

CLI::App* declare_import_etcd(CLI::App& import, ImportEtcdArguments& arguments) {
  CLI::App* etcd =
      import.add_subcommand("etcd", "Create a cluster from a snapshot of etcd: keys, history, leases, users, roles.");
  etcd->footer(
      "\n`witan backup FILE` saves such a snapshot of a running etcd. For several members, run the import on each "
      "with\n"
      "the same SNAPSHOT, --initial-cluster and --initial-cluster-token. The data directory must be empty.\n");
  etcd->add_option("SNAPSHOT", arguments.options.file, "the snapshot")->required();
  etcd->add_flag("--dry-run", arguments.dry_run, "check the whole file and print a report; write nothing");
  etcd->add_flag("--json", arguments.options.json, "print the report as JSON");
  etcd->add_flag("--skip-hash-check", arguments.options.skip_hash_check,
                 "accept a file without a checksum, such as member/snap/db of a stopped etcd");
  add_bump(*etcd, arguments.options.revision_bump);
  declare_settings(*etcd, arguments.member, affects_new_directory);
  return etcd;
}

Invocation import_etcd(ImportEtcdArguments arguments, const CLI::App& command, config::ConfigSources& sources) {
  if (arguments.dry_run) return {.import_etcd = std::move(arguments.options)};
  Result<config::Config> config = read_founder(arguments.member, command, sources);
  if (!config) return usage_error(one_line(config.error().message));
  arguments.options.has_name = command.count("--name") > 0 || config->name != config::Config().name;
  arguments.options.target = std::move(*config);
  return {.import_etcd = std::move(arguments.options)};
}

struct RecoverArguments {
  Recover options;
  Arguments member;
};

CLI::App* declare_recover(CLI::App& app, RecoverArguments& arguments) {
  CLI::App* recover = app.add_subcommand(
      "recover", "After a permanent loss of the majority: make one stopped member the only member of a new cluster.");
  recover->footer(
      "\nThe new cluster has all keys of this member, whose state is printed first. Use --dry-run on every member\n"
      "that is left, and recover the member with the newest log. The others join it with empty data directories.\n"
      "Add --end-sessions, unless all clients are stopped.\n");
  recover->add_flag("--dry-run", arguments.options.dry_run, "print the member's state; change nothing");
  recover->add_flag("--json", arguments.options.json, "with --dry-run: print the state as JSON");
  recover->add_flag("--yes", arguments.options.yes, "do not ask for confirmation");
  add_bump(*recover, arguments.options.revision_bump);
  add_session_flags(*recover, arguments.options.sessions);
  recover->add_option("--config", arguments.member.config_path, "a TOML file with settings of witan serve")
      ->type_name("FILE");
  declare_settings(*recover, arguments.member, [](const config::Setting& setting) {
    return setting.name == "data-dir" || setting.name == "written-by";
  });
  return recover;
}

Invocation recover(RecoverArguments arguments, const CLI::App& command, config::ConfigSources& sources) {
  if (arguments.options.json && !arguments.options.dry_run) return usage_error("--json is for --dry-run");
  const Result<config::Config> config = read_config(arguments.member, command, sources);
  if (!config) return usage_error(one_line(config.error().message));
  arguments.options.data_dir = config->data_dir;
  arguments.options.written_at = config->written_at;
  return {.recover = std::move(arguments.options)};
}

CLI::App* declare_version(CLI::App& app) {
  CLI::App* version = app.add_subcommand("version", "Print the version, the commit and the highest feature level.");
  version->add_flag("--json")->description("print JSON");
  return version;
}

Invocation print_version(const CLI::App& command) {
  return {.text = command.count("--json") > 0 ? version_json() : version_text(), .exit_code = 0};
}

struct StatusArguments {
  ConnectionFlags connection;
  bool json = false;
  bool conditions = false;
};

CLI::App* declare_status(CLI::App& app, StatusArguments& arguments) {
  CLI::App* status =
      app.add_subcommand("status", "Show the members of a running cluster: leader, lag, sizes, alarms and clocks.");
  status->footer(
      "The last lines name the problems. A cluster does not serve if no majority answers, or if an alarm or a restore "
      "stops writes.");
  arguments.connection.declare(*status, ConnectionFlags::Timeout::OnlyFlag);
  status->add_flag("--json", arguments.json, "print one line of JSON");
  status->add_flag("--conditions", arguments.conditions, "only list all that this command can report, as JSON");
  return status;
}

Invocation show_status(const StatusArguments& arguments, const config::ConfigSources& sources) {
  if (arguments.conditions) return {.text = health::conditions_json()};
  const Result<cli::Connection> connection = arguments.connection.read(sources.environment);
  if (!connection) return usage_error(one_line(connection.error().message));
  const os::CertificateFiles files{connection->options.cacert, connection->options.cert, connection->options.key};
  if (files.certificate.empty() != files.key.empty())
    return usage_error(files.key.empty() ? "--cert requires --key" : "--key requires --cert");
  ShowStatus out{.endpoints = {}, .json = arguments.json, .user = connection->options.user, .token = connection->token};
  out.connection = *connection;
  if (arguments.connection.has_timeout()) out.timeout = connection->options.timeout;
  if (!out.user.empty() && !out.user.contains(':')) return usage_error("--user: expected NAME:PASSWORD");
  std::string_view rest = connection->endpoints;
  while (!rest.empty()) {
    const std::string_view item = rest.substr(0, rest.find(','));
    rest.remove_prefix(std::min(item.size() + 1, rest.size()));
    const bool is_https = item.starts_with("https://");
    if (is_https || !files.authorities.empty() || !files.certificate.empty()) {
      out.certificates = files;
    }
    const auto address = cli::parse_client_url(item);
    if (!address) return usage_error(fmt::format("--endpoints {}: {}", connection->endpoints, address.error().message));
    out.endpoints.push_back(*address);
  }
  if (out.endpoints.empty()) return usage_error("--endpoints: at least one address is required");
  return {.status = std::move(out)};
}

CLI::App* declare_completion(CLI::App& app) {
  CLI::App* completion = app.add_subcommand("completion", "Print a script that completes commands and flags.");
  completion->require_subcommand(1);
  for (const std::string_view shell : kShells) {
    completion->add_subcommand(std::string(shell), fmt::format("Print the script for {}.", shell));
  }
  return completion;
}

Invocation print_completion(const CLI::App& app, const CLI::App& completion) {
  return {.text = completion_script(app, completion.get_subcommands().front()->get_name())};
}

Invocation use_cluster(const ClientCommands& arguments, const CLI::App& command, const config::ConfigSources& sources) {
  Result<cli::ClientCommand> parsed = arguments.read(command, sources.environment);
  if (!parsed) return usage_error(one_line(parsed.error().message));
  return {.client = std::move(*parsed)};
}

Invocation serve_invocation(const Arguments& arguments, const CLI::App& command, config::ConfigSources& sources) {
  Result<config::Config> config = read_config(arguments, command, sources);
  if (!config) return usage_error(one_line(config.error().message));
  if (const auto safe = check_exposure(*config); !safe) return usage_error(safe.error().message);
  return {.serve = std::move(*config)};
}

// A subcommand and the function that evaluates its arguments.
struct Command {
  const CLI::App* app;
  std::function<Invocation(const CLI::App&)> act;
};

// The arguments that belong to no option. CLI11 also returns the "--" in front of arguments that are not flags.
std::vector<std::string> unused_arguments(const CLI::App& app) {
  std::vector<std::string> unused = app.remaining(true);
  std::erase(unused, "--");
  return unused;
}

// CLI11's reason and the next step. `path` is the name of the command.
std::string explain(const CLI::ParseError& error, const CLI::App& command, const std::string& path) {
  const std::vector<const CLI::App*> parts = command.get_subcommands(nullptr);
  if (parts.empty()) return fmt::format("{}; see witan {} --help", one_line(error.what()), path);
  std::vector<std::string> names;
  for (const CLI::App* part : parts) {
    if (part->parsed()) return explain(error, *part, fmt::format("{} {}", path, part->get_name()));
    names.push_back(part->get_name());
  }
  const std::vector<std::string> words = command.remaining();
  return fmt::format("{} needs one of: {}{}", path, fmt::join(names, ", "),
                     words.empty() ? "" : suggestion_for(words.front(), names));
}

// Returns the help of the innermost command that the arguments name.
std::string help_of(const CLI::App& command, const config::ConfigSources& sources) {
  if (!command.get_subcommands().empty()) return help_of(*command.get_subcommands().front(), sources);
  return help_text(help_page_of(command), help_columns(sources.environment("COLUMNS")));
}

// The flags of Consul and etcd have another syntax, so CLI11 only lists these commands.
std::optional<Invocation> foreign_invocation(const std::vector<std::string>& arguments) {
  if (arguments.empty()) return std::nullopt;
  std::vector<std::string> rest(arguments.begin() + 1, arguments.end());
  if (arguments[0] == "proxy") rest.insert(rest.begin(), {"connect", "proxy"});
  if (arguments[0] == "consul" || arguments[0] == "proxy") return Invocation{.consul = std::move(rest)};
  if (arguments[0] == "etcd") return Invocation{.etcd = std::move(rest)};
  if (arguments[0] == "check") return Invocation{.check = std::move(rest)};
  return std::nullopt;
}

Invocation with_warnings(Invocation invocation, const CLI::App& first) {
  if (invocation.exit_code != 0) return invocation;
  std::string name = first.get_name();
  const CLI::App& command = innermost_command(first, name);
  const auto is_given = [&](std::string_view flag) {
    const CLI::Option* const option = command.get_option_no_throw(std::string(flag));
    return option != nullptr && option->count() > 0;
  };
  std::ranges::copy(cli::idle_flag_warnings(name, is_given), std::back_inserter(invocation.warnings));
  return invocation;
}

Invocation read_with(CLI::App& app, const std::vector<Command>& commands, std::vector<std::string> arguments,
                     const config::ConfigSources& sources) {
  const auto parsed = [&] {
    return std::ranges::find_if(commands, [](const Command& command) { return command.app->parsed(); });
  };
  Result<std::vector<std::string>> words = settle_switches(app, std::move(arguments));
  if (!words) return usage_error(words.error().message);
  try {
    std::ranges::reverse(*words);  // CLI11 expects them in reverse order
    app.parse(std::move(*words));
  } catch (const CLI::CallForHelp&) {
    return {.text = help_of(app, sources), .exit_code = 0};
  } catch (const CLI::CallForVersion& version) {
    return {.text = version.what(), .exit_code = 0};
  } catch (const CLI::ParseError& error) {
    if (parsed() == commands.end()) return usage_error(one_line(error.what()));
    return usage_error(explain(error, *parsed()->app, parsed()->app->get_name()));
  }
  const std::vector<std::string> rest = unused_arguments(app);
  if (parsed() != commands.end()) {
    const CLI::App& command = *parsed()->app;
    return rest.empty() ? with_warnings(parsed()->act(command), command)
                        : usage_error(unknown_argument(rest.front(), command));
  }
  if (rest.empty()) return usage_error("a command is missing: witan serve runs a server, witan --help shows more");
  return usage_error(unknown_command(rest.front(), app));
}

}  // namespace

Invocation read_command_line(std::vector<std::string> arguments, config::ConfigSources& sources) {
  if (std::optional<Invocation> foreign = foreign_invocation(arguments)) return std::move(*foreign);
  CLI::App app("Witan: a coordination service for etcd, ZooKeeper and Consul clients.", "witan");
  app.footer(std::string(kExamples));
  app.set_version_flag("--version", version_text(), "Print the version and exit");
  app.allow_extras();
  app.require_subcommand(0, 1);  // so that `witan get status` reads a key
  Arguments member;
  Arguments agent{.is_agent = true};
  ImportArguments imported;
  ImportEtcdArguments from_etcd;
  const Result<std::optional<config::Config>> server = take_server_command(arguments, sources);
  if (!server) return usage_error(one_line(server.error().message));
  RestoreArguments restored{.server = *server};
  RecoverArguments recovered;
  StatusArguments status;
  MakeKey key;
  CertCommand cert;
  WordCommand word;
  cli::ImportConsul from_consul;
  const auto run = [&](const CLI::App& command) { return serve_invocation(member, command, sources); };
  const auto import = [&](const CLI::App& command) {
    const CLI::App& part = *command.get_subcommands().front();
    if (part.get_name() == "consul") return Invocation{.import_consul = from_consul};
    return is_import_of_etcd(part) ? import_etcd(from_etcd, part, sources) : import_zookeeper(imported, sources);
  };
  ClientCommands client;
  std::vector<Command> commands = {
      {declare_serve(app, member), run},
      {declare_agent(app, agent), [&](const CLI::App& it) { return serve_invocation(agent, it, sources); }},
      {declare_zookeeper(app, member), run},
      {app.add_subcommand("consul",
                          "Run a command of Consul: agent, validate, kv, catalog, services, lock, members and more."),
       [](const CLI::App&) { return usage_error("consul must be the first argument"); }},
      {app.add_subcommand("proxy",
                          "Carry the TCP connections of a service over mutual TLS, as `consul connect proxy`."),
       [](const CLI::App&) { return usage_error("proxy must be the first argument"); }},
      {app.add_subcommand("etcd", "Run a server with the flags, variables or YAML file of etcd."),
       [](const CLI::App&) { return usage_error("etcd must be the first argument"); }},
      {app.add_subcommand("check", "List what Witan refuses or ignores in the settings of etcd, ZooKeeper or Consul."),
       [](const CLI::App&) { return usage_error("check must be the first argument"); }},
      {declare_word(app, word), [&](const CLI::App&) { return Invocation{.word = word}; }},
      {declare_import(app, imported), import},
      {declare_restore(app, restored), [&](const CLI::App& it) { return restore(restored, it, sources); }},
      {declare_recover(app, recovered), [&](const CLI::App& it) { return recover(recovered, it, sources); }},
      {declare_status(app, status), [&](const CLI::App&) { return show_status(status, sources); }},
      {declare_key(app, key), [&](const CLI::App&) { return Invocation{.make_key = key}; }},
      {declare_cert(app, cert), [&](const CLI::App&) { return Invocation{.cert = cert}; }},
      {declare_completion(app), [&](const CLI::App& it) { return print_completion(app, it); }},
      {declare_version(app), print_version},
      {declare_help(app), [&](const CLI::App& it) { return show_help(it, sources); }},
  };
  declare_import_etcd(*app.get_subcommand("import"), from_etcd);
  declare_import_consul(*app.get_subcommand("import"), from_consul);
  for (const CLI::App* command : client.declare(app, arguments)) {
    commands.push_back({command, [&](const CLI::App& it) { return use_cluster(client, it, sources); }});
  }
  client.take_program(arguments);
  return read_with(app, commands, std::move(arguments), sources);
}

}  // namespace witan::server
