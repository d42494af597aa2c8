#include "program/main/subcommands.h"

#include <charconv>
#include <string>
#include <vector>

#include <fmt/format.h>
#include <CLI/CLI.hpp>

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
  if (parameter.kind != ParameterKind::Number) {
    const config::Parsed<Duration> duration = config::parse_duration(text);
    if (!duration) return std::unexpected(duration.error());
    if (*duration >= milliseconds(parameter.least)) return duration->count();
    return std::unexpected(fmt::format("expected at least {}ms", parameter.least));
  }
  int64_t number = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), number);
  const bool whole = error == std::errc() && end == text.data() + text.size();
  if (whole && number >= parameter.least && number <= parameter.most) return number;
  return std::unexpected(fmt::format("expected a whole number from {} to {}", parameter.least, parameter.most));
}

bool is_choice(std::string_view choices, const std::string& text) {
  return !text.contains('|') && fmt::format("|{}|", choices).contains('|' + text + '|');
}

}  // namespace

void declare_parameters(CLI::App& command, const cli::Subcommand& subcommand) {
  for (const cli::Parameter& parameter : subcommand.parameters) {
    const std::string name(parameter.name);
    if (parameter.kind == ParameterKind::Switch) {
      command.add_flag(name)->description(std::string(parameter.help));
      continue;
    }
    CLI::Option* option = command.add_option(name)->description(std::string(parameter.help));
    option->type_name(std::string(parameter.value))->required(parameter.required);
    if (parameter.kind == ParameterKind::Texts) option->take_all();
    if (parameter.kind == ParameterKind::Limit) option->expected(0, 1);
  }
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
    const bool is_number = parameter.kind == ParameterKind::Number || parameter.kind == ParameterKind::Bytes;
    if (!is_number && parameter.kind != ParameterKind::Duration && !has_limit) continue;
    const config::Parsed<int64_t> number = number_of(parameter, texts.back());
    if (!number) return fail(Code::Invalid, fmt::format("{} {}: {}", name, texts.back(), number.error()));
    arguments.numbers[name] = *number;
  }
  return arguments;
}

}  // namespace witan::server
