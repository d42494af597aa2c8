#include "program/main/etcd_command.h"

#include <filesystem>
#include <system_error>

#include <fmt/format.h>

#include "api/etcd/options.h"
#include "program/cli/actions.h"
#include "program/cli/terminal.h"
#include "program/server/serve.h"
#include "program/server/version.h"
#include "program/settings/etcd/etcd_config.h"
#include "program/settings/etcd/flags.h"

namespace witan::server {
namespace {

constexpr std::string_view kEtcdHelp = R"(Usage: etcd [flags]

Runs a member of Witan with the flags, the ETCD_ variables or the YAML file of etcd 3.4 to 3.7. Only the ports named
there open. The variables of `witan serve` apply, too: WITAN_ZOOKEEPER_LISTEN=127.0.0.1:2181 also serves ZooKeeper's
clients. `witan import etcd` converts the data of etcd. Members of etcd and of Witan cannot form one cluster.

  etcd
      runs one member on localhost:2379, with its data in ./default.etcd
  etcd --config-file /etc/etcd/etcd.yaml
      reads all settings from the file, and ignores other flags and ETCD_ variables

The flags below have an effect, with one dash or two. Flags that tune etcd are named in a warning. A flag that asks for
security or behaviour which Witan lacks stops the start.

)";

}  // namespace

int run_etcd(std::span<const std::string> words, const config::ConfigSources& sources) {
  const Result<config::GoFlags> flags = config::parse_etcd_flags(words);
  if (!flags) {
    cli::print_error(fmt::format("etcd: {}; see etcd --help", flags.error().message));
    return cli::kUsage;
  }
  if (flags->help) {
    return cli::print_now(std::string(kEtcdHelp) + config::GoFlags::describe(config::etcd_flags_with_effect()));
  }
  // Scripts read the version of the API from the first line.
  if (flags->is_on("version")) {
    return cli::print_now(
        fmt::format("etcd Version: {}\nGit SHA: {}\nWitan Version: {}\n", api::etcd::kVersion, kCommit, kVersion));
  }
  Result<config::Config> config = read_etcd_config(*flags, sources);
  if (!config) {
    cli::print_error("etcd: " + config.error().message);
    return cli::kError;
  }
  // As in etcd, only a new cluster uses the token. An import may have used another one.
  std::error_code ignored;
  if (std::filesystem::exists(config->data_dir + "/identity", ignored)) config->initial_cluster_token.reset();
  return serve(*config);
}

}  // namespace witan::server
