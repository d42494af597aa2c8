// Subcommand: a command of two words, such as `witan task submit`, as a table. The module server declares the tables to
// its parser, which checks the arguments and adds --endpoints, --json and the other flags of all commands.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "foundation/base/time.h"

namespace witan {
class Client;
}

namespace witan::cli {

struct ClientCommand;

struct Parameter {
  enum class Kind : uint8_t {
    Name,      // a text that is not empty
    Text,      // any text
    Texts,     // a flag that may be repeated
    Switch,    // a flag without a value
    Number,    // a whole number from `least` to `most`
    Bytes,     // a number with an optional unit: "64MiB"
    Duration,  // of at least `least` milliseconds
    Limit,     // a Duration that may be left out after its flag; Arguments::duration() then returns the fallback
    Choice,    // one of the words of `value`: "on|off"
  };
  std::string_view name;  // "QUEUE" for a positional argument, "--ttl" for a flag
  Kind kind = Kind::Text;
  std::string_view help;
  std::string_view value = {};  // the name of a flag's value in the help: "ID"
  bool required = false;
  int64_t least = 0;
  int64_t most = INT32_MAX;
};

// The checked arguments of a subcommand, by the names of its parameters.
struct Arguments {
  bool has(std::string_view name) const { return texts.contains(name); }
  std::string text(std::string_view name, std::string_view fallback = {}) const;
  std::vector<std::string> all(std::string_view name) const;
  int64_t number(std::string_view name, int64_t fallback) const;
  Duration duration(std::string_view name, Duration fallback) const;

  std::map<std::string, std::vector<std::string>, std::less<>> texts;
  std::map<std::string, int64_t, std::less<>> numbers;  // durations in nanoseconds
  std::vector<std::string> program;                     // the words after --
};

struct Subcommand {
  enum class Program : uint8_t { None, Optional, Required };
  // Returns the exit code.
  using Run = int (*)(const Client& client, const ClientCommand& command, const Arguments& arguments);

  std::string_view name;     // one word, or a group and a word: "user add"; empty: the only command of its family
  std::string_view summary;  // one sentence
  std::string_view help;     // examples and explanations, in complete lines
  std::vector<Parameter> parameters;
  Program program = Program::None;
  Run run = nullptr;
};

struct CommandFamily {
  std::string_view name;
  std::string_view summary;
  std::vector<Subcommand> subcommands;
  bool connects = true;  // false: the commands work on files, and have no flags for a connection
};

CommandFamily services_command();
CommandFamily list_commands();
CommandFamily session_commands();
CommandFamily register_command();
CommandFamily init_command();
CommandFamily cluster_commands();
CommandFamily context_commands();
CommandFamily grant_command();
CommandFamily auth_commands();
CommandFamily backup_command();
CommandFamily archive_command();
CommandFamily history_command();
CommandFamily undo_command();
CommandFamily export_commands();
CommandFamily member_commands();
CommandFamily quota_commands();
CommandFamily mirror_command();
CommandFamily group_commands();
CommandFamily task_commands();
CommandFamily config_commands();
CommandFamily placement_commands();
std::vector<CommandFamily> command_families();

// The action of a ClientCommand.
struct RunSubcommand {
  Subcommand::Run run = nullptr;
  Arguments arguments;
};

}  // namespace witan::cli
