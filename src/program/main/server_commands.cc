// `witan serve`, `witan agent` and `witan zookeeper`
#include <string>
#include <utility>

#include "program/main/setting_flags.h"

namespace witan::server {
namespace {

constexpr std::string_view kServeHelp =
    R"(Every setting can also be given in a TOML file (--config), as its name without the dashes, and in the
environment, as WITAN_ and its name in capitals (WITAN_DATA_DIR). Flags override the environment, and the environment
overrides the file. Sizes may be written 64MiB, durations 1h30m, addresses with or without http://. --initial-cluster,
-state and -token are read only while the data directory is empty.

Examples:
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

constexpr std::string_view kOwnAgentHelp =
    R"(The agent is no member. It finds a live member by itself, so programs on this machine need only the agent's
address. Settings can also be given in a TOML file (--config) and in the environment (WITAN_ENDPOINTS), as for witan
serve. SIGHUP reads the definitions again. After a stop the node is failed; `witan consul leave` removes the node.

Examples:
  witan agent --context worker1.context
      serves Consul's HTTP API on 127.0.0.1:8500 and DNS on 127.0.0.1:8600; `witan grant --agent` writes the context
  witan agent --context worker1.context --config-dir /etc/witan/agent.d --node-meta rack=r1
      also registers the services and checks in the files of this directory
)";

constexpr cli::Parameter kSettingsFile{"--config", cli::Parameter::Kind::Text, "a TOML file with any of these settings",
                                       "FILE"};
constexpr cli::ExitMeaning kServerFails{
    "1", "an error, also a setting that does not fit the cluster, the data or a key file"};
constexpr cli::ExitMeaning kInvalidSetting{"2", "wrong usage, or a setting that is invalid by itself"};

Invocation read_serve(const Parsed& parsed) {
  Result<config::Config> config = read_config(parsed);
  if (!config) return usage_error(config.error().message);
  if (const auto safe = check_exposure(*config); !safe) return usage_error(safe.error().message);
  return {.serve = *std::move(config)};
}

}  // namespace

Family serve_command() {
  const cli::Subcommand serve{.summary = "Run a server, alone or as a member of a cluster.",
                              .help = kServeHelp,
                              .parameters = {kSettingsFile},
                              .exit_codes = {kServerFails, kInvalidSetting}};
  return {"serve", {{.declared = serve, .read = read_serve, .settings = CommandRow::Settings::OfServer}}};
}

Family agent_command() {
  const cli::Subcommand agent{.summary = "Run this machine's agent for Consul clients, DNS and health checks.",
                              .help = kOwnAgentHelp,
                              .parameters = {kSettingsFile},
                              .exit_codes = {kInvalidSetting}};
  return {"agent", {{.declared = agent, .read = read_serve, .settings = CommandRow::Settings::OfAgent}}};
}

Family zookeeper_command() {
  using enum cli::Parameter::Kind;
  const cli::Subcommand zookeeper{
      .summary = "Run a server with a ZooKeeper configuration file.",
      .help = kZooKeeperHelp,
      .parameters = {{"FILE", Text, "zoo.cfg", {}, true},
                     {"-D", Texts, "a Java property of the ZooKeeper server; may be repeated", "NAME=VALUE"}},
      .exit_codes = {kServerFails, kInvalidSetting}};
  return {"zookeeper", {{.declared = zookeeper, .read = read_serve, .settings = CommandRow::Settings::OfServer}}};
}

}  // namespace witan::server
