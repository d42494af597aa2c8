#include "program/main/client_commands.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>
#include <CLI/CLI.hpp>

#include "program/cli/keep_trying.h"
#include "program/cli/recovery/archive_reading.h"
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

Result<Duration> read_duration(std::string_view flag, const std::string& text, Duration least) {
  const config::Parsed<Duration> duration = config::parse_duration(text);
  if (!duration) return fail(Code::Invalid, fmt::format("{} {}: {}", flag, text, duration.error()));
  if (*duration < least) return fail(Code::Invalid, fmt::format("{} {}: too short", flag, text));
  return *duration;
}

void add_keep_trying(CLI::App& command, bool& value) {
  command.add_flag(std::string(cli::kKeepTrying.name), value, std::string(cli::kKeepTrying.help));
}

// Returns a group such as `witan auth user`, which is added at its first use.
CLI::App& command_group(CLI::App& family, const std::string& name) {
  const auto found = family.get_subcommands([&](const CLI::App* part) { return part->get_name() == name; });
  if (!found.empty()) return *found.front();
  const std::string summary = name == "trial" ? "Find out which requests access control would deny"
                                              : fmt::format("Add, show, change and delete {}s", name);
  return *family.add_subcommand(name, summary)->require_subcommand(1);
}

// Declaring the flags of all families would slow down the start of each command. A family is run or explained only if
// an argument names it. The exception is the script of `witan completion`, which has all flags.
bool needs_details(const std::vector<std::string>& arguments, const cli::CommandFamily& family) {
  return std::ranges::any_of(arguments,
                             [&](const std::string& word) { return word == family.name || word == "completion"; });
}

}  // namespace

std::string misplaced_program(const CLI::App& command) {
  const CLI::Option* program = command.get_option_no_throw("PROGRAM");
  if (program == nullptr || program->count() == 0) return {};
  std::vector<std::string> words = command.remaining();
  words.insert(words.begin(), program->results().front());
  return fmt::format("-- is missing in front of the program: witan {} {} -- {}", command.get_name(),
                     command.get_option("NAME")->as<std::string>(), fmt::join(words, " "));
}

bool ClientCommands::connects(const std::string& family) const {
  const auto found = std::ranges::find(families_, family, &cli::CommandFamily::name);
  return found == families_.end() || found->connects;
}

CLI::App* ClientCommands::add(CLI::App& app, std::string name, std::string description, std::string_view examples) {
  CLI::App* command = app.add_subcommand(std::move(name), std::move(description));
  command->allow_extras();
  command->footer(std::string(examples));
  if (connects((app.get_parent() == nullptr ? *command : app).get_name())) connection_.declare(*command);
  command->add_flag("--json", json_, "print JSON, one object per line");
  return command;
}

CLI::App* ClientCommands::add_holder(CLI::App& app, std::string name, std::string description,
                                     std::string_view examples) {
  CLI::App* command = add(app, std::move(name), std::move(description), fmt::format("{}{}", examples, kHoldHelp));
  command->add_option("NAME", key_, "the name; nothing else may be stored below NAME/")->required();
  command->add_option("PROGRAM", misplaced_program_, "after --: the program to run, with its arguments");
  command->add_option("--wait", wait_, "longest time to wait for other holders (default: no limit)")
      ->type_name("DURATION");
  command
      ->add_option(
          "--ttl", ttl_,
          "time for which others wait if this machine fails, and for which it may be disconnected (default 10s)")
      ->type_name("DURATION");
  add_keep_trying(*command, keep_trying_);
  return command;
}

std::vector<const CLI::App*> ClientCommands::declare(CLI::App& app, const std::vector<std::string>& arguments) {
  CLI::App* get = add(app, "get", "Print the value of a key.", kGetHelp);
  get->add_option("KEY", key_, "the key")->required();
  CLI::Option* prefix = get->add_flag("--prefix", prefix_, "print all keys that start with KEY");
  get->add_flag("--keys", keys_only_, "print no values");
  get->add_option("--at,--to", at_, "read the keys of this moment of the history")->type_name("REVISION|TIME|AGE");
  get->add_option("--limit", limit_, "read only the first N keys")
      ->type_name("N")
      ->check(CLI::Range(1, INT32_MAX).description(""))
      ->needs(prefix);
  CLI::Option* from = get->add_option("--from", backup_.path, std::string(cli::kFromFlagHelp))->type_name("BACKUP");
  get->add_option("--key-file", backup_.key_file, std::string(cli::kKeyFileHelp))->type_name("FILE")->needs(from);
  get->add_option("--history", backup_.history, std::string(cli::kHistoryFlagHelp))->type_name("ID")->needs(from);

  CLI::App* put = add(app, "put", "Store a value.", kPutHelp);
  put->add_option("KEY", key_, "the key")->required();
  put->add_option("VALUE", value_, "the value (default, and for -: standard input)");

  CLI::App* erase = add(app, "delete", "Delete a key.", kDeleteHelp);
  erase->alias("del");  // the name in etcdctl
  erase->add_option("KEY", key_, "the key")->required();
  erase->add_flag("--prefix", prefix_, "delete all keys that start with KEY");

  CLI::App* watch = add(app, "watch", "Print the changes of a key.", kWatchHelp);
  watch->add_option("KEY", key_, "the key")->required();
  watch->add_flag("--prefix", prefix_, "print the changes of all keys that start with KEY");
  watch->add_option("--from", from_, "the first revision to print (default: the next one)")
      ->type_name("REVISION")
      ->check(CLI::Range(int64_t{1}, int64_t{1} << 62));
  add_keep_trying(*watch, keep_trying_);

  CLI::App* lock = add_holder(app, "lock", "Run a program while a lock is held.", kLockHelp);

  CLI::App* elect = add_holder(app, "elect", "Run a program while this machine is the leader.", kElectHelp);
  CLI::Option* value =
      elect->add_option("--value", value_, "tells others how to reach this leader (default: host name)");
  elect->add_flag("--observe", observe_, "do not take part; print the value of each leader")->excludes(value);

  std::vector<const CLI::App*> commands = {get, put, erase, watch, lock, elect};
  for (const cli::CommandFamily& family : families_) {
    commands.push_back(needs_details(arguments, family) ? add_family(app, family) : add_summary(app, family));
  }
  return commands;
}

CLI::App* ClientCommands::add_summary(CLI::App& app, const cli::CommandFamily& family) const {
  const cli::Subcommand* only = find_subcommand(family.name, "");
  return app.add_subcommand(std::string(family.name), std::string(only != nullptr ? only->summary : family.summary));
}

CLI::App* ClientCommands::add_family(CLI::App& app, const cli::CommandFamily& family) {
  if (const cli::Subcommand* only = find_subcommand(family.name, "")) {
    CLI::App* command = add(app, std::string(family.name), std::string(only->summary), only->help);
    declare_parameters(*command, *only);
    return command;
  }
  CLI::App* parent = app.add_subcommand(std::string(family.name), std::string(family.summary));
  parent->require_subcommand(1);
  parent->footer(fmt::format("\nwitan {} COMMAND --help shows the arguments and examples.", family.name));
  for (const cli::Subcommand& subcommand : family.subcommands) {
    const size_t space = subcommand.name.find(' ');
    const bool has_group = space != std::string_view::npos;
    CLI::App& group = has_group ? command_group(*parent, std::string(subcommand.name.substr(0, space))) : *parent;
    const std::string name(subcommand.name.substr(has_group ? space + 1 : 0));
    declare_parameters(*add(group, name, std::string(subcommand.summary), subcommand.help), subcommand);
  }
  return parent;
}

const cli::Subcommand* ClientCommands::find_subcommand(std::string_view family, std::string_view name) const {
  const auto parent = std::ranges::find(families_, family, &cli::CommandFamily::name);
  if (parent == families_.end()) return nullptr;
  const auto found = std::ranges::find(parent->subcommands, name, &cli::Subcommand::name);
  return found == parent->subcommands.end() ? nullptr : &*found;
}

Result<cli::RunSubcommand> ClientCommands::read_subcommand(const CLI::App& family) const {
  const bool has_parts = !family.get_subcommands().empty();
  const CLI::App& part = has_parts ? *family.get_subcommands().front() : family;
  const CLI::App& command = part.get_subcommands().empty() ? part : *part.get_subcommands().front();
  const std::string name = &command == &part ? part.get_name() : part.get_name() + ' ' + command.get_name();
  const cli::Subcommand& subcommand = *find_subcommand(family.get_name(), has_parts ? name : "");
  cli::Arguments arguments = TRY(read_arguments(command, subcommand));
  if (program_) arguments.program = *program_;
  if (arguments.program.empty() && (program_ || subcommand.program == cli::Subcommand::Program::Required)) {
    return fail(Code::Invalid, fmt::format("a program must follow --; see witan {}{} --help", family.get_name(),
                                           has_parts ? ' ' + name : ""));
  }
  return cli::RunSubcommand{.run = subcommand.run, .arguments = std::move(arguments)};
}

void ClientCommands::take_program(std::vector<std::string>& arguments) {
  if (arguments.size() < 2) return;
  const cli::Subcommand* subcommand = find_subcommand(arguments[0], arguments[1]);
  if (subcommand == nullptr) subcommand = find_subcommand(arguments[0], "");
  const bool takes_program = subcommand != nullptr && subcommand->program != cli::Subcommand::Program::None;
  if (!takes_program && arguments[0] != "lock" && arguments[0] != "elect") return;
  const auto marker = std::ranges::find(arguments, "--");
  if (marker == arguments.end()) return;
  program_.emplace(marker + 1, arguments.end());
  arguments.erase(marker, arguments.end());
}

Result<cli::Hold> ClientCommands::read_hold(const CLI::App& command) const {
  const std::string name = command.get_name();
  if (const std::string mistake = misplaced_program(command); !mistake.empty()) return fail(Code::Invalid, mistake);
  if (program_ && program_->empty()) {
    return fail(Code::Invalid, fmt::format("-- needs a program, for example: witan {} {} -- echo done", name, key_));
  }
  if (program_ && json_) return fail(Code::Invalid, "--json prints the key and is for use without a program");
  cli::Hold hold{.name = key_, .election = name == "elect", .program = program_.value_or(std::vector<std::string>())};
  if (hold.election && command.count("--value") > 0) hold.value = value_;
  hold.ttl = TRY(read_duration("--ttl", ttl_, seconds(1)));
  if (command.count("--wait") > 0) hold.wait = TRY(read_duration("--wait", wait_, Duration::zero()));
  return hold;
}

Result<cli::ClientCommand> ClientCommands::read(const CLI::App& command,
                                                const os::Contexts::Variables& variables) const {
  const std::string name = command.get_name();
  cli::ClientCommand out{.json = json_, .keep_trying = keep_trying_};
  if (connects(name)) out.connection = TRY(connection_.read(variables));
  if (!command.get_subcommands().empty() || find_subcommand(name, "") != nullptr) {
    cli::RunSubcommand subcommand = TRY(read_subcommand(command));
    out.keep_trying = subcommand.arguments.has(cli::kKeepTrying.name);
    out.action = std::move(subcommand);
    return out;
  }
  // An empty prefix matches all keys. `delete` refuses it, because an unset variable in a script must not delete them.
  const bool may_be_empty = prefix_ && name != "delete";
  if (key_.empty() && !may_be_empty) return fail(Code::Invalid, "the first argument must not be empty");
  if (name == "get") {
    const bool has_backup = command.count("--from") > 0;
    if (has_backup && backup_.path.empty()) return fail(Code::Invalid, "--from must not be empty");
    out.action = cli::Get{.key = key_,
                          .prefix = prefix_,
                          .keys_only = keys_only_,
                          .at = command.count("--at") > 0 ? std::optional(at_) : std::nullopt,
                          .limit = command.count("--limit") > 0 ? std::optional(limit_) : std::nullopt,
                          .from = has_backup ? std::optional(backup_) : std::nullopt};
  } else if (name == "put") {
    const bool given = command.count("VALUE") > 0 && value_ != "-";
    out.action = cli::Put{.key = key_, .value = given ? std::optional(value_) : std::nullopt};
  } else if (name == "delete") {
    out.action = cli::Delete{.key = key_, .prefix = prefix_};
  } else if (name == "watch") {
    out.action = cli::WatchKeys{.key = key_, .prefix = prefix_, .from = from_};
  } else if (observe_) {
    if (program_) return fail(Code::Invalid, "--observe only prints the leaders: remove the program");
    out.action = cli::Observe{.name = key_};
  } else {
    out.action = TRY(read_hold(command));
  }
  return out;
}

}  // namespace witan::server
