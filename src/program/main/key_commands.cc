// `witan get`, `put`, `delete`, `watch`, `lock` and `elect`
#include <optional>
#include <string>
#include <utility>

#include <fmt/format.h>
#include <CLI/CLI.hpp>

#include "program/cli/keep_trying.h"
#include "program/cli/recovery/archive_reading.h"
#include "program/main/command_table.h"
#include "program/main/subcommands.h"
#include "program/settings/values.h"

namespace witan::server {
namespace {

constexpr std::string_view kGetHelp = R"(Examples:
  witan get /app/color
      prints the value; a pipe or a file receives exactly the bytes of the value
  witan get --prefix /app/
      prints a line for each key that starts with /app/: the key, a tab and the value, with escapes as in C
  witan get --prefix /app/ --json
      prints an object for each key: {"key":"/app/color","value":"red","create_revision":2,"mod_revision":2,"version":1}
  witan get --prefix /app/ --limit 100
      reads only the first 100 keys; a line on standard error says if there are more

With --from, the keys come from a backup or an archive, and no cluster is needed. --at then selects a moment in it.
In JSON, bytes that are not UTF-8 are in base64, and the name of the field ends in _base64: "value_base64":"/w==".
)";

constexpr std::string_view kPutHelp = R"(Examples:
  witan put /app/color red
      stores the value and prints the revision of the change
  witan put /app/hosts < /etc/hosts
      stores a file, byte for byte
  witan put /app/offset -- --5
      stores a value that begins with --
)";

constexpr std::string_view kDeleteHelp = R"(Examples:
  witan delete /app/color
      deletes a key; the exit code is 4 if there was none
  witan delete --prefix /app/
      deletes all keys that start with /app/, and prints their number; `witan undo` brings them back
)";

constexpr std::string_view kWatchHelp = R"(Examples:
  witan watch /app/color
      prints each change until Ctrl-C: put or delete, the key and the value, with tabs in between
  witan watch --prefix /app/ --from 1
      begins with the changes since revision 1 of the cluster
  witan watch --prefix /app/ --json
      prints an object for each change: {"type":"put","key":"/app/color","value":"red",…}

In JSON, bytes that are not UTF-8 are in base64, and the name of the field ends in _base64: "value_base64":"/w==".
)";

constexpr std::string_view kHoldHelp = R"(
If no server answers, the program gets SIGTERM after 70% of the TTL and SIGKILL after 90%: before another holder can
exist. All processes that the program has started are killed, too. A machine can still be suspended at any moment, and
an operator can delete the key. Therefore pass $ETCD_LOCK_REV with every write to another system, which rejects lower
numbers than it has seen.
)";

constexpr std::string_view kLockHelp = R"(Examples:
  witan lock /locks/backup -- echo "only one machine does this now"
      waits for the lock, and runs the program while the lock is held
  witan lock /locks/backup --wait 10s -- sh -c 'echo "$ETCD_LOCK_KEY has the fencing token $ETCD_LOCK_REV"'
      waits for ten seconds at most
  witan lock /locks/backup
      prints the key of the lock, and holds the lock until Ctrl-C

`etcdctl lock` and etcd's Go package `concurrency` share the same locks.
)";

constexpr std::string_view kElectHelp = R"(Examples:
  witan elect /leaders/scheduler --value 10.0.0.5:9000 -- echo "this machine schedules"
      waits for the leadership, and runs the program while this machine leads
  witan elect /leaders/scheduler --observe
      prints the value of the leader and of each later leader until Ctrl-C

`etcdctl elect` and etcd's Go package `concurrency` take part in the same elections.
)";

using KeyAction = decltype(cli::ClientCommand::action);
using KeyFlag = cli::Parameter::Kind;

constexpr cli::Parameter kTheKey{"KEY", KeyFlag::Text, "the key", {}, true};
constexpr cli::ExitMeaning kNoSuchKey{"4", "the key does not exist"};

template <Result<KeyAction> (*ActionOf)(const Parsed&)>
Invocation read_key_command(const Parsed& parsed) {
  Result<cli::ClientCommand> command = client_command_of(parsed);
  Result<KeyAction> action = command ? ActionOf(parsed) : command.error();
  if (!action) return usage_error(action.error().message);
  command->action = *std::move(action);
  return {.client = *std::move(command)};
}

template <Result<KeyAction> (*ActionOf)(const Parsed&)>
Family key_family(std::string_view name, cli::Subcommand declared) {
  return {name, {{std::move(declared), read_key_command<ActionOf>, CommandRow::Flags::Connection}}};
}

Result<std::string> first_argument(const cli::Arguments& arguments, bool may_be_empty) {
  std::string text = arguments.text("KEY", arguments.text("NAME"));
  if (text.empty() && !may_be_empty) return fail(Code::Invalid, "the first argument must not be empty");
  return text;
}

Result<KeyAction> get_of(const Parsed& parsed) {
  const cli::Arguments& arguments = parsed.arguments;
  cli::Get get{.prefix = arguments.has("--prefix"), .keys_only = arguments.has("--keys")};
  get.key = TRY(first_argument(arguments, get.prefix));
  if (arguments.has("--at")) get.at = arguments.text("--at");
  if (arguments.has("--limit")) get.limit = arguments.number("--limit", 0);
  if (arguments.has("--from")) get.from = cli::BackupFlags::of(arguments);
  return get;
}

Result<KeyAction> put_of(const Parsed& parsed) {
  const std::string value = parsed.arguments.text("VALUE", "-");
  return cli::Put{TRY(first_argument(parsed.arguments, false)), value == "-" ? std::nullopt : std::optional(value)};
}

// An empty prefix matches all keys, and an unset variable in a script must not delete them.
Result<KeyAction> delete_of(const Parsed& parsed) {
  return cli::Delete{TRY(first_argument(parsed.arguments, false)), parsed.arguments.has("--prefix")};
}

Result<KeyAction> watch_of(const Parsed& parsed) {
  const bool is_prefix = parsed.arguments.has("--prefix");
  return cli::WatchKeys{TRY(first_argument(parsed.arguments, is_prefix)), is_prefix,
                        parsed.arguments.number("--from", 0)};
}

Result<Duration> read_duration(std::string_view flag, const std::string& text, Duration least) {
  const config::Parsed<Duration> duration = config::parse_duration(text);
  if (!duration) return fail(Code::Invalid, fmt::format("{} {}: {}", flag, text, duration.error()));
  if (*duration < least) return fail(Code::Invalid, fmt::format("{} {}: too short", flag, text));
  return *duration;
}

// Reads `lock` and `elect`, which differ only in the election's flags. --observe holds nothing, so it returns before
// the checks of the program.
Result<KeyAction> hold_of(const Parsed& parsed) {
  const cli::Arguments& arguments = parsed.arguments;
  const std::string command = parsed.command.get_name();
  cli::Hold hold{.election = command == "elect", .program = arguments.program};
  hold.name = TRY(first_argument(arguments, false));
  if (arguments.has("--observe")) {
    if (parsed.has_marker) return fail(Code::Invalid, "--observe only prints the leaders: remove the program");
    return cli::Observe{hold.name};
  }
  if (const std::string mistake = misplaced_program(parsed.command); !mistake.empty())
    return fail(Code::Invalid, mistake);
  if (parsed.has_marker && hold.program.empty()) {
    return fail(Code::Invalid,
                fmt::format("-- needs a program, for example: witan {} {} -- echo done", command, hold.name));
  }
  if (parsed.has_marker && parsed.command.count("--json") > 0) {
    return fail(Code::Invalid, "--json prints the key and is for use without a program");
  }
  if (arguments.has("--value")) hold.value = arguments.text("--value");
  hold.ttl = TRY(read_duration("--ttl", arguments.text("--ttl", "10s"), seconds(1)));
  if (arguments.has("--wait")) hold.wait = TRY(read_duration("--wait", arguments.text("--wait"), Duration::zero()));
  return hold;
}

cli::Subcommand holder(std::string_view summary, std::string_view examples) {
  return {.summary = summary,
          .help = examples,
          .parameters =
              {{"NAME", KeyFlag::Text, "the name; nothing else may be stored below NAME/", {}, true},
               {"PROGRAM", KeyFlag::Text, "after --: the program to run, with its arguments"},
               {"--wait", KeyFlag::Text, "longest time to wait for other holders (default: no limit)", "DURATION"},
               {"--ttl", KeyFlag::Text,
                "time for which others wait if this machine fails, and for which it may be disconnected (default 10s)",
                "DURATION"},
               cli::kKeepTrying},
          .program = cli::Subcommand::Program::Optional,
          .exit_codes = {cli::kWaitHasPassed,
                         {"125", "the lock or the leadership was lost, and the program was stopped"},
                         cli::kProgramNotExecutable,
                         cli::kProgramNotFound,
                         cli::kSignalOfProgram,
                         cli::kCodeOfProgram},
          .further_help = kHoldHelp};
}

}  // namespace

Family get_command() {
  using enum cli::FlagRule::Kind;
  return key_family<get_of>("get",
                            {.summary = "Print the value of a key.",
                             .help = kGetHelp,
                             .parameters = {kTheKey,
                                            {"--prefix", KeyFlag::Switch, "print all keys that start with KEY"},
                                            {"--keys", KeyFlag::Switch, "print no values"},
                                            {.name = "--at",
                                             .help = "read the keys of this moment of the history",
                                             .value = "REVISION|TIME|AGE",
                                             .alias = "--to"},
                                            {"--limit", KeyFlag::Literal, "read only the first N keys", "N", false, 1},
                                            {"--from", KeyFlag::Name, cli::kFromFlagHelp, "BACKUP"},
                                            {"--key-file", KeyFlag::Text, cli::kKeyFileHelp, "FILE"},
                                            {"--history", KeyFlag::Text, cli::kHistoryFlagHelp, "ID"}},
                             .exit_codes = {kNoSuchKey},
                             .rules = {{"--limit", NeedsSwitch, "--prefix"},
                                       {"--key-file --history", Needs, "--from"},
                                       {cli::kFlagsOfConnection, IdleWith, "--from"}}});
}

Family put_command() {
  return key_family<put_of>(
      "put", {.summary = "Store a value.",
              .help = kPutHelp,
              .parameters = {kTheKey, {"VALUE", KeyFlag::Text, "the value (default, and for -: standard input)"}}});
}

Family delete_command() {
  Family family = key_family<delete_of>(
      "delete", {.summary = "Delete a key.",
                 .help = kDeleteHelp,
                 .parameters = {kTheKey, {"--prefix", KeyFlag::Switch, "delete all keys that start with KEY"}},
                 .exit_codes = {kNoSuchKey}});
  family.alias = "del";  // the name in etcdctl
  return family;
}

Family watch_command() {
  return key_family<watch_of>(
      "watch", {.summary = "Print the changes of a key.",
                .help = kWatchHelp,
                .parameters = {kTheKey,
                               {"--prefix", KeyFlag::Switch, "print the changes of all keys that start with KEY"},
                               {"--from", KeyFlag::Literal, "the first revision to print (default: the next one)",
                                "REVISION", false, 1, int64_t{1} << 62},
                               cli::kKeepTrying}});
}

Family lock_command() { return key_family<hold_of>("lock", holder("Run a program while a lock is held.", kLockHelp)); }

Family elect_command() {
  using enum cli::FlagRule::Kind;
  cli::Subcommand elect = holder("Run a program while this machine is the leader.", kElectHelp);
  elect.parameters.push_back(
      {"--value", KeyFlag::Text, "tells others how to reach this leader (default: host name)", "TEXT"});
  elect.parameters.push_back({"--observe", KeyFlag::Switch, "do not take part; print the value of each leader"});
  elect.rules = {{"--observe", Excludes, "--value"}, {"--wait --ttl", IdleWith, "--observe"}};
  return key_family<hold_of>("elect", std::move(elect));
}

}  // namespace witan::server
