// The command checks the names, and then reads them again with --help, so that both ways print the same text. The check
// comes first, because a command would take an unknown name for its argument.
#include "program/main/command_table.h"

#include <algorithm>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include <fmt/format.h>
#include <CLI/CLI.hpp>

#include "foundation/wire/json_object.h"
#include "program/cli/consul_command.h"
#include "program/main/help_page.h"
#include "program/main/switches.h"

namespace witan::server {
namespace {

constexpr std::string_view kHelpExamples = R"(
Examples:
  witan help task submit
      prints the same as `witan task submit --help`
  witan help consul kv get
      prints the same as `consul kv get -help`
  witan help task --json
      prints the summary, the subcommands, the flags and the exit codes as one object
)";

// The names that may follow `path`, for the commands that CLI11 does not parse. `path` ends with a space.
std::set<std::string> foreign_subcommands(const std::string& path) {
  std::vector<std::string> commands = {"check consul", "check etcd", "check zookeeper", "consul agent",
                                       "consul validate"};
  for (const std::string_view name : cli::consul_command_names()) commands.push_back(fmt::format("consul {}", name));
  std::set<std::string> names;
  for (const std::string& command : commands) {
    if (!command.starts_with(path)) continue;
    const std::string rest = command.substr(path.size());
    names.insert(rest.substr(0, rest.find(' ')));
  }
  return names;
}

// Returns the innermost command that CLI11 knows. Error: Invalid, with the possible names.
Result<const CLI::App*> find_help_topic(const CLI::App& app, std::span<const std::string> words) {
  const CLI::App* command = &app;
  std::string path;
  for (const std::string& word : words) {
    std::set<std::string> names = foreign_subcommands(path);
    const std::vector<const CLI::App*> parts = command->get_subcommands(nullptr);
    for (const CLI::App* part : parts) names.insert(part->get_name());
    const auto found = std::ranges::find_if(parts, [&](const CLI::App* part) { return part->check_name(word); });
    if (found != parts.end()) {
      command = *found;
    } else if (!names.contains(word)) {
      const std::string choices =
          names.empty() ? "no subcommands" : fmt::format("the commands {}", fmt::join(names, ", "));
      const std::string suggestion = suggestion_for(word, std::vector(names.begin(), names.end()));
      const std::string advice = suggestion.empty() ? fmt::format("; witan {}has {}", path, choices) : suggestion;
      return fail(Code::Invalid, fmt::format("unknown command '{}'{}", word, advice));
    }
    path += word + ' ';
  }
  return command;
}

std::string help_row_json(const HelpPage::Row& row) {
  return wire::JsonObject().field("term", row.term).field("text", row.text).text();
}

std::string help_section_json(const HelpPage::Section& section) {
  return wire::JsonObject().field("title", section.title).list("rows", section.rows, help_row_json).text();
}

std::string help_json(const CLI::App& command) {
  const auto part_json = [](const CLI::App* part) {
    return wire::JsonObject().field("name", part->get_name()).field("summary", part->get_description()).text();
  };
  const auto option_json = [](const CLI::Option* option) {
    wire::JsonObject json;
    json.field("name", option->get_name()).field("summary", option->get_description());
    if (is_switch(*option)) json.field("switch", true);
    return json.text();
  };
  wire::JsonObject out;
  out.field("name", command.get_name()).field("summary", command.get_description());
  out.list("commands", command.get_subcommands(nullptr), part_json);
  out.list("arguments", command.get_options(), option_json);
  const HelpPage page = help_page_of(command);
  out.field("usage", page.usage).list("sections", page.sections, help_section_json).field("notes", page.notes);
  return out.list("exit_codes", page.exit_codes, help_row_json).line();
}

Invocation show_help(const Parsed& parsed) {
  const CLI::App& help = parsed.command;
  std::vector<std::string> words;
  for (const CLI::Option* option : help.get_options()) {
    if (option->get_positional() && option->count() > 0) words.push_back(option->results().front());
  }
  const Result<const CLI::App*> topic = find_help_topic(*help.get_parent(), words);
  if (!topic) return usage_error(topic.error().message);
  words.emplace_back("--help");
  Invocation invocation = read_command_line(std::move(words), parsed.sources);
  if (help.count("--json") == 0) return invocation;
  if (invocation.consul || invocation.etcd || invocation.check) {
    return usage_error(fmt::format("the help of {} exists only as text: remove --json", (*topic)->get_name()));
  }
  return {.text = help_json(**topic)};
}

}  // namespace

// The longest names have four words: consul acl token create. Each word has its own parameter, because CLI11 would
// split [a,[b]] for a list, with unlimited recursion.
Family help_command() {
  using enum cli::Parameter::Kind;
  const cli::Subcommand declared{
      .summary = "Print the arguments and examples of a command.",
      .help = kHelpExamples,
      .parameters = {{"COMMAND", Text, "a command (default: list all commands)"},
                     {"SUBCOMMAND", Text, "the second word of its name"},
                     {"THIRD", Text, "the third word"},
                     {"FOURTH", Text, "the fourth word"},
                     {"--json", Switch, "print JSON; not for consul, proxy, etcd and check"}}};
  return {"help", {{declared, show_help}}};
}

}  // namespace witan::server
