#include "program/main/subcommands.h"

#include <charconv>
#include <string>
#include <vector>

#include <fmt/format.h>
#include <CLI/CLI.hpp>

#include "program/main/setting_flags.h"
#include "program/settings/values.h"

namespace witan::server {
namespace {

using ParameterKind = cli::Parameter::Kind;

config::Parsed<int64_t> number_of(const cli::Parameter& parameter, const std::string& text) {
  if (parameter.kind == ParameterKind::Bytes) {
    const config::Parsed<uint64_t> bytes = config::parse_bytes(text);
    if (!bytes) return std::unexpected(bytes.error());
    return static_cast<int64_t>(std::min<uint64_t>(*bytes, INT64_MAX));
  }
  if (parameter.kind != ParameterKind::Number && parameter.kind != ParameterKind::Literal) {
    const config::Parsed<Duration> duration = config::parse_duration(text);
    if (!duration) return std::unexpected(duration.error());
    if (*duration >= milliseconds(parameter.least)) return duration->count();
    return std::unexpected(fmt::format("expected at least {}ms", parameter.least));
  }
  int64_t number = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), number);
  bool whole = error == std::errc() && end == text.data() + text.size();
  if (parameter.kind == ParameterKind::Literal) whole = CLI::detail::lexical_cast(text, number);
  if (whole && number >= parameter.least && number <= parameter.most) return number;
  return std::unexpected(fmt::format("expected a whole number from {} to {}", parameter.least, parameter.most));
}

bool is_choice(std::string_view choices, const std::string& text) {
  return !text.contains('|') && fmt::format("|{}|", choices).contains('|' + text + '|');
}

void declare_parameters(CLI::App& command, const cli::Subcommand& subcommand) {
  for (const cli::Parameter& parameter : subcommand.parameters) {
    const std::string name(parameter.name);
    if (parameter.kind == ParameterKind::Switch) {
      command.add_flag(name)->description(std::string(parameter.help));
      continue;
    }
    const std::string names = parameter.alias.empty() ? name : fmt::format("{},{}", name, parameter.alias);
    CLI::Option* option = command.add_option(names)->description(std::string(parameter.help));
    option->type_name(std::string(parameter.value))->required(parameter.required);
    if (parameter.kind == ParameterKind::Texts) option->take_all();
    if (parameter.kind == ParameterKind::Limit) option->expected(0, 1);
    if (parameter.kind == ParameterKind::Words) option->expected(1, -1)->allow_extra_args()->take_all();
  }
}

void declare_row(CLI::App& command, const CommandRow& row, ConnectionFlags& connection) {
  using enum CommandRow::Flags;
  command.footer(fmt::format("{}{}", row.declared.help, row.declared.further_help));
  if (row.flags == Connection) connection.declare(command);
  if (row.flags == QuickConnection) connection.declare(command, ConnectionFlags::Timeout::OnlyFlag);
  if (row.flags == Connection || row.flags == Json)
    command.add_flag("--json")->description("print JSON, one object per line");
  declare_parameters(command, row.declared);
  declare_settings(command, row.settings);
}

// Returns a group such as `witan auth user`, which is added at its first use.
CLI::App& command_group(CLI::App& family, const std::string& name) {
  const auto found = family.get_subcommands([&](const CLI::App* part) { return part->get_name() == name; });
  if (!found.empty()) return *found.front();
  const std::string summary = name == "trial" ? "Find out which requests access control would deny"
                                              : fmt::format("Add, show, change and delete {}s", name);
  return *family.add_subcommand(name, summary)->require_subcommand(1);
}

}  // namespace

CLI::App& declare_family(CLI::App& app, const Family& family) {
  const std::string_view summary = family.is_single() ? family.rows.front().declared.summary : family.summary;
  CLI::App& first =
      *app.add_subcommand(std::string(family.name), std::string(summary))->group(std::string(family.group));
  if (!family.alias.empty()) first.alias(std::string(family.alias));
  return first;
}

void declare_rows(CLI::App& first, const Family& family, ConnectionFlags& connection) {
  if (family.is_single()) return declare_row(first, family.rows.front(), connection);
  first.require_subcommand(1);
  first.footer(fmt::format("\nwitan {} COMMAND --help shows the arguments and examples.", family.name));
  for (const CommandRow& row : family.rows) {
    const std::string_view words = row.declared.name;
    const size_t space = words.find(' ');
    const bool has_group = space != std::string_view::npos;
    CLI::App& parent = has_group ? command_group(first, std::string(words.substr(0, space))) : first;
    const std::string name(words.substr(has_group ? space + 1 : 0));
    declare_row(*parent.add_subcommand(name, std::string(row.declared.summary)), row, connection);
  }
}

std::string misplaced_program(const CLI::App& command) {
  const CLI::Option* program = command.get_option_no_throw("PROGRAM");
  if (program == nullptr || program->count() == 0) return {};
  std::vector<std::string> words = command.remaining();
  words.insert(words.begin(), program->results().front());
  return fmt::format("-- is missing in front of the program: witan {} {} -- {}", command.get_name(),
                     command.get_option("NAME")->as<std::string>(), fmt::join(words, " "));
}

Result<cli::Arguments> read_arguments(const CLI::App& command, const cli::Subcommand& subcommand) {
  cli::Arguments arguments;
  for (const cli::Parameter& parameter : subcommand.parameters) {
    const std::string name(parameter.name);
    const std::vector<std::string>& texts = command.get_option(name)->results();
    if (texts.empty()) continue;
    arguments.texts[name] = texts;
    if (parameter.kind == ParameterKind::Name && texts.back().empty()) {
      return fail(Code::Invalid, name + " must not be empty");
    }
    if (parameter.kind == ParameterKind::Choice && !is_choice(parameter.value, texts.back())) {
      return fail(Code::Invalid, fmt::format("{} {}: expected {}", name, texts.back(), parameter.value));
    }
    const bool has_limit = parameter.kind == ParameterKind::Limit && !texts.back().empty();
    const bool is_number = parameter.kind == ParameterKind::Number || parameter.kind == ParameterKind::Literal ||
                           parameter.kind == ParameterKind::Bytes;
    if (!is_number && parameter.kind != ParameterKind::Duration && !has_limit) continue;
    const config::Parsed<int64_t> number = number_of(parameter, texts.back());
    if (!number) return fail(Code::Invalid, fmt::format("{} {}: {}", name, texts.back(), number.error()));
    arguments.numbers[name] = *number;
  }
  return arguments;
}

}  // namespace witan::server
