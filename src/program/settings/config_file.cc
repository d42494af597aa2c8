// apply_file() of config.h, in a file of its own because the TOML parser's header is large.
#include <algorithm>
#include <optional>
#include <vector>

#include <absl/strings/ascii.h>
#include <fmt/format.h>
#include <toml++/toml.h>

#include "program/settings/config.h"

namespace witan::config {
namespace {

// The value as the text of a flag; nothing if its type is not possible for a setting.
std::optional<std::string> text_of(const toml::node& node) {
  if (const auto* text = node.as_string()) return text->get();
  if (const auto* truth = node.as_boolean()) return truth->get() ? "true" : "false";
  if (const auto* number = node.as_integer()) return std::to_string(number->get());
  return {};
}

Result<> apply_key(Config& config, std::string_view key, const toml::node& node, std::string_view place,
                   std::span<const Setting> known) {
  const auto setting = std::ranges::find(known, key, &Setting::name);
  if (setting == known.end()) {
    std::vector<std::string_view> names;
    names.reserve(known.size());
    for (const Setting& one : known) names.push_back(one.name);
    const std::string_view near = nearest_name(key, names);
    const std::string_view command = config.client_agent ? "agent" : "serve";
    return fail(Code::Invalid,
                fmt::format("{}: unknown setting '{}'; {}", place, key,
                            near.empty() ? fmt::format("witan {} --help lists them (without the dashes)", command)
                                         : fmt::format("is '{}' meant?", near)));
  }
  const std::optional<std::string> text = text_of(node);
  if (!text)
    return fail(Code::Invalid, fmt::format("{}: {} must be a string, a boolean or a whole number", place, key));
  return apply_setting(config, *setting, *text, fmt::format("{}: {} = '{}'", place, key, *text));
}

// Returns the length of the TOML string at the start of `text`; all of `text` if the string has no end.
size_t toml_string_length(std::string_view text) {
  const char quote = text.front();
  const std::string_view mark = text.substr(0, text.starts_with(std::string(3, quote)) ? 3 : 1);
  for (size_t at = mark.size(); at < text.size(); ++at) {
    if (quote == '"' && text[at] == '\\') {
      ++at;
    } else if (text.substr(at).starts_with(mark)) {
      // The contents of a multi-line string may end with quotes.
      return mark.size() == 1 ? at + 1 : std::min(text.find_first_not_of(quote, at), text.size());
    } else if (mark.size() == 1 && text[at] == '\n') {
      break;
    }
  }
  return text.size();
}

// toml++ 3.3 has undefined behaviour when it tests some letters outside ASCII for white space: in a key, in a
// malformed value, and after a backslash in a multi-line string.
bool is_safe_toml_string(std::string_view quoted, bool is_value) {
  return std::ranges::all_of(quoted, absl::ascii_isascii) ||
         (is_value && !(quoted.starts_with(R"(""")") && quoted.contains('\\')));
}

// Returns the offset of the first table, list, dotted key or other syntax that no setting needs. toml++ 3.3 must not
// see such syntax, because it recurses for each part of a key until the stack overflows.
std::optional<size_t> find_unsafe_toml(std::string_view text) {
  char previous = '\n';     // without blanks
  bool has_equals = false;  // in this line
  for (size_t at = 0; at < text.size(); ++at) {
    const char c = text[at];
    if (c == '#') {
      at = std::min(text.find('\n', at), text.size()) - 1;
    } else if (c == '"' || c == '\'') {
      const std::string_view quoted = text.substr(at, toml_string_length(text.substr(at)));
      if (!is_safe_toml_string(quoted, previous == '=')) return at;
      at += quoted.size() - 1;
    } else if (c == '\n' || (c == '=' && !has_equals)) {
      has_equals = c == '=';
    } else if (!absl::ascii_isalnum(c) && !std::string_view("+-_ \t").contains(c)) {
      return at;
    }
    if (c != ' ' && c != '\t') previous = c;
  }
  return {};
}

}  // namespace

Result<> apply_file(Config& config, std::string_view path, std::string_view contents, std::span<const Setting> known) {
  if (const std::optional<size_t> at = find_unsafe_toml(contents)) {
    const std::string_view line = contents.substr(contents.rfind('\n', *at) + 1, 60);
    return fail(
        Code::Invalid,
        fmt::format("{}, line {}: '{}' is not a setting: write name = \"text\", a whole number, true or "
                    "false, without tables, lists and dotted keys",
                    path, std::ranges::count(contents.substr(0, *at), '\n') + 1, line.substr(0, line.find('\n'))));
  }
  try {
    const toml::table table = toml::parse(contents, path);
    for (const auto& [key, node] : table) {
      const std::string place = fmt::format("{}, line {}", path, key.source().begin.line);
      TRY(apply_key(config, key.str(), node, place, known));
    }
    return {};
  } catch (const toml::parse_error& error) {
    return fail(Code::Invalid, fmt::format("{}, line {}: not TOML: {} (text needs quotes: name = \"n1\")", path,
                                           error.source().begin.line, error.description()));
  }
}

}  // namespace witan::config
