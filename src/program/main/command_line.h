// read_command_line(): parses the command line, the environment and configuration files.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "core/node/new_history.h"
#include "foundation/base/function.h"
#include "foundation/base/result.h"
#include "program/cli/client_command.h"
#include "program/cli/import/import_consul.h"
#include "program/main/cert_command.h"
#include "program/main/word_command.h"
#include "program/settings/config.h"
#include "program/settings/sources.h"
#include "services/undo/messages.h"

namespace witan::server {

// `witan import zookeeper DIR`.
struct ImportZookeeper {
  std::string data_dir;                  // ZooKeeper's dataDir
  std::string data_log_dir;              // empty: the logs are in data_dir
  bool json = false;                     // print all contents as JSON instead of a report; only without `target`
  std::optional<config::Config> target;  // the new member; none: only read the data
  node::HistoryOptions new_history{};
};

// `witan import etcd SNAPSHOT`.
struct ImportEtcd {
  std::string file;
  bool skip_hash_check = false;
  bool json = false;
  bool has_name = false;  // the name of `target` is no default
  node::HistoryOptions new_history{};
  std::optional<config::Config> target;  // the new member; none: only check the file
};

// `witan restore FILE` and `witan restore DIRECTORY`.
struct Restore {
  std::string file;
  undo::Moment to{};  // these three are for an archive
  std::string key_file{};
  std::string history{};
  bool has_old_credentials = false;  // users and tokens are those of `to`, and not those at the end of the archive
  bool json = false;
  bool has_name = false;  // as in ImportEtcd
  node::HistoryOptions new_history{};
  std::optional<config::Config> target;  // the new member; none: only check the file
};

// `witan recover`.
struct Recover {
  std::string data_dir;     // data directory of a stopped member
  uint32_t written_at = 0;  // as in Config
  node::HistoryOptions new_history{};
  bool dry_run = false;  // only print the member's state
  bool json = false;     // print the state as JSON; only with dry_run
  bool yes = false;      // do not ask for confirmation
};

// `witan status`.
struct ShowStatus {
  std::vector<env::Address> endpoints;  // addresses of the etcd API
  bool json = false;
  std::optional<os::CertificateFiles> certificates{};  // none: plain text
  std::string user{};                                  // NAME:PASSWORD; empty: none
  std::string token{};
  std::optional<Duration> timeout{};
  cli::Connection connection{};  // the source of these values, for advice
};

// `witan key [FILE]`.
struct MakeKey {
  std::string path;  // empty: print the key
};

// The parsed command. At most one of the optional members is set; without one, `text` is printed and the process ends.
struct Invocation {
  std::optional<config::Config> serve;
  std::optional<std::vector<std::string>> consul;  // the words after `consul`
  std::optional<std::vector<std::string>> etcd;    // the words after `etcd`
  std::optional<std::vector<std::string>> check;   // the words after `check`
  std::optional<WordCommand> word;
  std::optional<cli::ImportConsul> import_consul;
  std::optional<ImportZookeeper> import_zookeeper;
  std::optional<ImportEtcd> import_etcd;
  std::optional<Restore> restore;
  std::optional<Recover> recover;
  std::optional<ShowStatus> status;
  std::optional<MakeKey> make_key;
  std::optional<CertCommand> cert;
  std::optional<cli::ClientCommand> client;
  std::string text;   // complete lines
  int exit_code = 0;  // 0: `text` goes to standard output; 2: wrong usage, and `text` is one line for standard error
  std::vector<std::string> warnings{};  // lines for standard error
};

// `arguments` does not contain the program's name.
Invocation read_command_line(std::vector<std::string> arguments, config::ConfigSources& sources);

}  // namespace witan::server
