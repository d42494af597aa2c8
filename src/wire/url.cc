#include "wire/url.h"

#include <algorithm>
#include <charconv>

#include <absl/strings/ascii.h>
#include <fmt/format.h>

namespace witan::wire {
namespace {

// Removes the text up to and including `separator` from `rest`, and returns the text before the separator.
std::string_view cut_at(std::string_view& rest, char separator) {
  const std::string_view before = rest.substr(0, rest.find(separator));
  rest.remove_prefix(std::min(rest.size(), before.size() + 1));
  return before;
}

std::optional<std::string> decode_parameter(std::string_view text) {
  std::string spaced(text);
  std::ranges::replace(spaced, '+', ' ');
  return url_decode(spaced);
}

}  // namespace

std::string url_encode(std::string_view text, std::string_view keep) {
  std::string out;
  for (const char c : text) {
    if (absl::ascii_isalnum(c) || c == '-' || c == '_' || c == '.' || c == '~' || keep.contains(c)) {
      out += c;
    } else {
      out += fmt::format("%{:02x}", static_cast<unsigned char>(c));
    }
  }
  return out;
}

std::optional<std::string> url_decode(std::string_view text) {
  std::string out;
  while (text.contains('%')) {
    out += cut_at(text, '%');
    unsigned char byte = 0;
    if (text.size() < 2 || std::from_chars(text.data(), text.data() + 2, byte, 16).ptr != text.data() + 2) {
      return std::nullopt;
    }
    out += static_cast<char>(byte);
    text.remove_prefix(2);
  }
  out += text;
  return out;
}

bool Target::has(std::string_view name) const {
  return std::ranges::any_of(parameters, [&](const auto& parameter) { return parameter.first == name; });
}

std::string_view Target::get(std::string_view name) const {
  for (const auto& [key, value] : parameters) {
    if (key == name) return value;
  }
  return {};
}

std::vector<std::string> Target::all(std::string_view name) const {
  std::vector<std::string> values;
  for (const auto& [key, value] : parameters) {
    if (key == name) values.push_back(value);
  }
  return values;
}

std::optional<Target> parse_target(std::string_view text) {
  std::optional<std::string> path = url_decode(cut_at(text, '?'));
  if (!path) return std::nullopt;
  Target target{.path = std::move(*path)};
  while (!text.empty()) {
    std::string_view parameter = cut_at(text, '&');
    std::optional<std::string> name = decode_parameter(cut_at(parameter, '='));
    std::optional<std::string> value = decode_parameter(parameter);
    if (!name || !value) return std::nullopt;
    if (!name->empty()) target.parameters.emplace_back(std::move(*name), std::move(*value));
  }
  return target;
}

}  // namespace witan::wire
