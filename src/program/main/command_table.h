// The table of all commands of `witan`. A row has all that the parser, the help and the completion know of a command.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string_view>
#include <vector>

#include "program/cli/subcommand.h"
#include "program/main/command_line.h"
#include "program/main/connection_flags.h"

namespace witan::server {

struct CommandRow;

// A command line that has passed the checks of its row.
struct Parsed {
  const CommandRow& row;
  const cli::Arguments& arguments;
  const CLI::App& command;
  config::ConfigSources& sources;
  const ConnectionFlags& connection;
  const std::optional<config::Config>& server;  // of the words after --, by take_server_command()
  bool has_marker = false;                      // a -- precedes Arguments::program, which may be empty
};

struct CommandRow {
  enum class Flags : uint8_t {
    Own,              // only its parameters
    Json,             // also --json
    Connection,       // also --json and the flags of ConnectionFlags
    QuickConnection,  // the flags of ConnectionFlags, with Timeout::OnlyFlag
  };
  // The settings of a server that the command also takes as flags.
  enum class Settings : uint8_t { None, OfServer, OfAgent, OfNewDirectory, OfEtcdImport, OfOldDirectory };

  cli::Subcommand declared;  // `run` is set only for read_client_command()
  Invocation (*read)(const Parsed&) = nullptr;
  Flags flags = Flags::Own;
  Settings settings = Settings::None;
};

// The commands that share their first word. A single row without a name makes that word the command.
struct Family {
  bool is_single() const { return rows.size() == 1 && rows.front().declared.name.empty(); }
  // `name` has the further words, and is empty for a single row. Null if there is no such row.
  const CommandRow* find(std::string_view row_name) const;

  std::string_view name;
  std::vector<CommandRow> rows;
  std::string_view summary{};  // empty for a single row, which has its own
  std::string_view alias{};
  std::string_view group{};  // the heading in the help
};

// In the order of the help.
std::vector<Family> command_table();

// The exit code 2, and one line.
Invocation usage_error(std::string_view what);
// Returns the command without its action. Errors: Invalid.
Result<cli::ClientCommand> client_command_of(const Parsed& parsed);

// The rows of this module, by their files.
// key_commands.cc
Family get_command();
Family put_command();
Family delete_command();
Family watch_command();
Family lock_command();
Family elect_command();
// server_commands.cc
Family serve_command();
Family agent_command();
Family zookeeper_command();
// directory_commands.cc
Family import_commands();
Family restore_command();
Family recover_command();
// tool_commands.cc
Family status_command();
Family key_command();
Family cert_commands();
Family word_command();
Family version_command();
Family completion_commands();
// help_command.cc
Family help_command();

}  // namespace witan::server
