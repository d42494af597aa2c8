// ClientCommand: a command that uses a running cluster through the client library, such as `witan get` or `witan lock`.
#pragma once

#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "foundation/base/time.h"
#include "foundation/os/files/contexts.h"
#include "program/cli/recovery/backup_flags.h"
#include "program/cli/subcommand.h"
#include "witan/client.h"

namespace witan::client {
class Api;
}

namespace witan::cli {

// The exit codes of all commands. Subcommand::exit_codes has the texts for users.
enum ExitCode : int {
  kDone = 0,
  kError = 1,
  kUsage = 2,
  kUnreadable = 3,  // `witan status` also uses 3 for problems
  kMissing = 4,
  kNotObtained = 124,    // as `timeout` does
  kLost = 125,           // what was held was lost, and the program was stopped
  kNotExecutable = 126,  // this and the next code are those of shells
  kUnknownProgram = 127,
  kSignal = 128,  // plus the number of the signal that ended the program
};

// How to reach the cluster. All commands connect with these values only.
struct Connection {
  std::string endpoints = "127.0.0.1:2379";
  ClientOptions options{};
  std::string token{};  // a login token or the secret of a Consul token; unused if `options` has a user
  std::optional<os::Context> context{};  // from which the values come
  bool follows_context = false;          // the credentials are those of `context`, and are renewed from its file

  // Replaces all credentials. A connection that has had TLS only because of its certificate keeps TLS.
  void replace_credentials(const ClientOptions& from, const std::string& new_token);
  bool uses_tls() const {
    return endpoints.starts_with("https://") || !options.cacert.empty() || !options.cert.empty();
  }
};

// Error: Invalid.
Result<Connection> connection_of(const os::Context& context);
// Sets the token and the renewal of the credentials. `api` must have the user of `connection` already.
void complete_credentials(client::Api& api, const Connection& connection);

struct Get {
  std::string key;
  bool prefix = false;                // all keys that start with `key`
  bool keys_only = false;             // print no values
  std::optional<std::string> at{};    // a text for parse_moment()
  std::optional<int64_t> limit{};     // the most keys to read
  std::optional<BackupFlags> from{};  // none: the cluster
};

struct Put {
  std::string key;
  std::optional<std::string> value;  // none: standard input
};

struct Delete {
  std::string key;
  bool prefix = false;
};

struct WatchKeys {
  std::string key;
  bool prefix = false;
  Revision from = 0;  // 0: from now on
};

// `witan lock` and `witan elect`.
struct Hold {
  std::string name;
  bool election = false;             // `name` is an election, not a lock
  std::optional<std::string> value;  // tells others how to reach the leader; none: the host name
  std::vector<std::string> program;  // runs while the lock or the leadership is held; empty: hold until a signal
  Duration ttl = seconds(10);
  Duration wait = Duration::max();
};

// `witan elect --observe`.
struct Observe {
  std::string name;
};

struct ClientCommand {
  Connection connection{};
  bool json = false;  // print objects of JSON, one a line
  std::variant<Get, Put, Delete, WatchKeys, Hold, Observe, RunSubcommand> action{};
  bool keep_trying = false;  // see program/cli/keep_trying.h
};

// Runs the command and returns the exit code of the process. Called once, on the main thread, before other threads are
// started. `witan lock` and `witan elect` leave signals blocked, because the process ends after them.
int run(const ClientCommand& command);

}  // namespace witan::cli
