// apply_file() of config.h, in a file of its own because the TOML parser's header is large.
#include <optional>
#include <vector>

#include <fmt/format.h>
#include <toml++/toml.h>

#include "server/config.h"

namespace witan::server {
namespace {

// The value as the text of a flag; nothing if its type is not possible for a setting.
std::optional<std::string> text_of(const toml::node& node) {
  if (const auto* text = node.as_string()) return text->get();
  if (const auto* truth = node.as_boolean()) return truth->get() ? "true" : "false";
  if (const auto* number = node.as_integer()) return std::to_string(number->get());
  return {};
}

Result<> apply_key(Config& config, std::string_view key, const toml::node& node, std::string_view place) {
  const Setting* setting = find_setting(key);
  if (setting == nullptr) {
    std::vector<std::string_view> names;
    for (const Setting& known : settings()) names.push_back(known.name);
    const std::string_view near = nearest_name(key, names);
    return fail(Code::Invalid, fmt::format("{}: unknown setting '{}'; {}", place, key,
                                           near.empty() ? "witan serve --help lists them (without the dashes)"
                                                        : fmt::format("is '{}' meant?", near)));
  }
  const std::optional<std::string> text = text_of(node);
  if (!text)
    return fail(Code::Invalid, fmt::format("{}: {} must be a string, a boolean or a whole number", place, key));
  return apply_setting(config, *setting, *text, fmt::format("{}: {} = '{}'", place, key, *text));
}

}  // namespace

Result<> apply_file(Config& config, std::string_view path, std::string_view contents) {
  try {
    const toml::table table = toml::parse(contents, path);
    for (const auto& [key, node] : table) {
      const std::string place = fmt::format("{}, line {}", path, key.source().begin.line);
      TRY(apply_key(config, key.str(), node, place));
    }
    return {};
  } catch (const toml::parse_error& error) {
    return fail(Code::Invalid, fmt::format("{}, line {}: not TOML: {} (text needs quotes: name = \"n1\")", path,
                                           error.source().begin.line, error.description()));
  }
}

}  // namespace witan::server
