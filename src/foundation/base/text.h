// Small conversions of texts that several modules need.
#pragma once

#include <charconv>
#include <optional>
#include <string_view>

namespace witan {

// Returns nothing unless the whole text is a number in the range of T. An integer may have a `base`.
template <class T>
std::optional<T> whole_text_as(std::string_view text, auto... base) {
  T number{};
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), number, base...);
  return error == std::errc() && end == text.data() + text.size() ? std::optional(number) : std::nullopt;
}

// Removes blanks and control characters at both ends.
inline std::string_view trimmed(std::string_view text) {
  while (!text.empty() && static_cast<unsigned char>(text.back()) <= ' ') text.remove_suffix(1);
  while (!text.empty() && static_cast<unsigned char>(text.front()) <= ' ') text.remove_prefix(1);
  return text;
}

}  // namespace witan
