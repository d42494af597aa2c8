// Subcommand: a command such as `witan task submit`, as a row of a table. The module main declares the rows to
// its parser, which checks the arguments and adds --endpoints, --json and the other flags of all commands.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "foundation/base/time.h"
#include "program/cli/flag_rules.h"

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
    Words,     // all remaining positional arguments
    Switch,    // a flag without a value
    Number,    // a whole number from `least` to `most`
    Literal,   // the same, but 0x10 and 020 mean 16, as released flags need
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
  std::string_view alias = {};  // a second name of a flag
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
  std::set<std::string> switched_off;                   // such as --end-sessions=false; these are not in `texts`
  std::vector<std::string> program;                     // the words after --
};

struct ExitMeaning {
  std::string_view code;
  std::string_view meaning;
};
inline constexpr ExitMeaning kWaitHasPassed{"124", "the time of --wait has passed"};
inline constexpr ExitMeaning kProgramNotExecutable{"126", "the program cannot be executed"};
inline constexpr ExitMeaning kProgramNotFound{"127", "the program does not exist"};
inline constexpr ExitMeaning kSignalOfProgram{"128+N", "signal N has ended the program or the command"};
inline constexpr ExitMeaning kSignalOfCommand{"128+N", "signal N has interrupted the command"};
inline constexpr ExitMeaning kCodeOfProgram{"other", "the exit code of the program"};

struct Subcommand {
  using Rule = FlagRule::Kind;
  enum class Program : uint8_t { None, Optional, Required };
  // Returns the exit code.
  using Run = int (*)(const Client& client, const ClientCommand& command, const Arguments& arguments);

  std::string_view name;     // one word, or a group and a word: "user add"; empty: the only command of its family
  std::string_view summary;  // one sentence
  std::string_view help;     // examples and explanations, in complete lines
  std::vector<Parameter> parameters;
  Program program = Program::None;
  Run run = nullptr;
  std::vector<ExitMeaning> exit_codes{};  // in ascending order: the further ones, and other meanings of 0, 1 and 2
  std::vector<FlagRule> rules{};
  std::string_view further_help{};  // follows `help`, for a text that commands share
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

// The action of a ClientCommand.
struct RunSubcommand {
  Subcommand::Run run = nullptr;
  Arguments arguments;
};

}  // namespace witan::cli
