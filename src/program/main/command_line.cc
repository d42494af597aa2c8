#include "program/main/command_line.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include <fmt/format.h>
#include <CLI/CLI.hpp>

#include "program/main/command_table.h"
#include "program/main/help_text.h"
#include "program/main/server_command.h"
#include "program/main/subcommands.h"
#include "program/main/switches.h"
#include "program/server/version.h"
#include "program/settings/values.h"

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

// Returns the parsed command of a family, or `command` itself. Appends the further words to `name`.
const CLI::App& innermost_command(const CLI::App& command, std::string& name) {
  if (command.get_subcommands().empty()) return command;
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

// The arguments that belong to no option. CLI11 also returns the "--" in front of arguments that are not flags.
std::vector<std::string> unused_arguments(const CLI::App& app) {
  std::vector<std::string> unused = app.remaining(true);
  std::erase(unused, "--");
  return unused;
}

// CLI11's reason and the next step. `path` is the name of the command.
std::string explain(const CLI::ParseError& error, const CLI::App& command, const std::string& path) {
  const std::vector<const CLI::App*> parts = command.get_subcommands(nullptr);
  if (parts.empty()) return fmt::format("{}; see witan {} --help", error.what(), path);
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

// Declaring the flags of all families would slow down the start of each command. A family is run or explained only if
// an argument names it. The exception is the script of `witan completion`, which has all flags.
bool needs_details(const std::vector<std::string>& arguments, const Family& family) {
  return std::ranges::any_of(arguments, [&](const std::string& word) {
    return word == family.name || word == "completion" || (word == family.alias && !word.empty());
  });
}

// One run of the parser.
class CommandLine {
 public:
  CommandLine(std::vector<std::string> arguments, config::ConfigSources& sources)
      : arguments_(std::move(arguments)), sources_(sources) {}

  Invocation read() {
    Result<std::optional<config::Config>> server = take_server_command(arguments_, sources_);
    if (!server) return usage_error(server.error().message);
    server_ = *std::move(server);
    declare();
    take_program();
    Result<SettledWords> settled = settle_switches(app_, std::move(arguments_));
    if (!settled) return usage_error(settled.error().message);
    if (std::optional<Invocation> ended = parse(std::move(settled->words))) return *std::move(ended);
    const std::vector<std::string> rest = unused_arguments(app_);
    if (first_command() == nullptr) {
      return usage_error(rest.empty() ? "a command is missing: witan serve runs a server, witan --help shows more"
                                      : unknown_command(rest.front(), app_));
    }
    if (!rest.empty()) return usage_error(unknown_argument(rest.front(), *first_command()));
    Result<Invocation> invocation = read_row(settled->switched_off);
    return invocation ? *std::move(invocation) : usage_error(invocation.error().message);
  }

 private:
  const CLI::App* first_command() const {
    return app_.get_subcommands().empty() ? nullptr : app_.get_subcommands().front();
  }

  void declare() {
    app_.footer(std::string(kExamples));
    app_.set_version_flag("--version", version_text(), "Print the version and exit");
    app_.allow_extras();
    app_.require_subcommand(0, 1);  // so that `witan get status` reads a key
    for (const Family& family : table_) {
      CLI::App& first = declare_family(app_, family);
      if (needs_details(arguments_, family)) declare_rows(first, family, connection_);
    }
  }

  // Removes the program of a command such as `witan lock` from the arguments, because CLI11 would interpret its flags.
  void take_program() {
    if (arguments_.size() < 2) return;
    const auto family = std::ranges::find(table_, arguments_[0], &Family::name);
    if (family == table_.end()) return;
    const CommandRow* const row = family->find(family->is_single() ? "" : arguments_[1]);
    const auto marker = std::ranges::find(arguments_, "--");
    if (row == nullptr || row->declared.program == cli::Subcommand::Program::None || marker == arguments_.end()) return;
    program_.emplace(marker + 1, arguments_.end());
    arguments_.erase(marker, arguments_.end());
  }

  // Returns the help, the version or an error; none if a command should run.
  std::optional<Invocation> parse(std::vector<std::string> words) {
    try {
      std::ranges::reverse(words);  // CLI11 expects them in reverse order
      app_.parse(std::move(words));
      return std::nullopt;
    } catch (const CLI::CallForHelp&) {
      return Invocation{.text = help_of(app_, sources_)};
    } catch (const CLI::CallForVersion& version) {
      return Invocation{.text = version.what()};
    } catch (const CLI::ParseError& error) {
      if (first_command() == nullptr) return usage_error(error.what());
      return usage_error(explain(error, *first_command(), first_command()->get_name()));
    }
  }

  Result<Invocation> read_row(const std::set<std::string>& switched_off) {
    const Family& family = *std::ranges::find(table_, first_command()->get_name(), &Family::name);
    std::string words(family.name);
    const CLI::App& command = innermost_command(*first_command(), words);
    const CommandRow& row = *family.find(family.is_single() ? "" : words.substr(family.name.size() + 1));
    cli::Arguments arguments = TRY(read_arguments(command, row.declared));
    arguments.switched_off = switched_off;
    arguments.program = program_.value_or(std::vector<std::string>());
    // `witan lock` and `witan elect` have an example in their own error.
    const bool needs_program = program_ || row.declared.program == cli::Subcommand::Program::Required;
    if (needs_program && arguments.program.empty() && row.declared.run != nullptr) {
      return fail(Code::Invalid, fmt::format("a program must follow --; see witan {} --help", words));
    }
    std::vector<cli::FlagRule> rules = row.declared.rules;
    rules.insert(rules.begin(), {{"--token", cli::FlagRule::Kind::IdleWith, "--user"},
                                 {"--token-file", cli::FlagRule::Kind::IdleWith, "--user --token"}});
    std::vector<std::string> warnings = TRY(cli::check_flag_rules(rules, [&](std::string_view flag) {
      const CLI::Option* const option = command.get_option_no_throw(std::string(flag));
      if (option != nullptr && option->count() > 0) return cli::Mention::Given;
      return switched_off.contains(std::string(flag)) ? cli::Mention::Off : cli::Mention::None;
    }));
    Invocation invocation = row.read({row, arguments, command, sources_, connection_, server_, program_.has_value()});
    if (invocation.exit_code == 0) invocation.warnings = std::move(warnings);
    return invocation;
  }

  std::vector<std::string> arguments_;
  config::ConfigSources& sources_;
  const std::vector<Family> table_ = command_table();
  ConnectionFlags connection_;
  CLI::App app_{"Witan: a coordination service for etcd, ZooKeeper and Consul clients.", "witan"};
  std::optional<config::Config> server_;             // of the words after --
  std::optional<std::vector<std::string>> program_;  // none: there is no --
};

}  // namespace

Invocation read_command_line(std::vector<std::string> arguments, config::ConfigSources& sources) {
  if (std::optional<Invocation> foreign = foreign_invocation(arguments)) return std::move(*foreign);
  return CommandLine(std::move(arguments), sources).read();
}

}  // namespace witan::server
