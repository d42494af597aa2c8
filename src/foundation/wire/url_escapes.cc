// The escapes of url.h. The client library needs them for the names in keys, and does not link Boost's URL library.
#include <charconv>

#include <absl/strings/ascii.h>
#include <fmt/format.h>

#include "foundation/wire/url.h"

namespace witan::wire {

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
    out += text.substr(0, text.find('%'));
    text.remove_prefix(text.find('%') + 1);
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

}  // namespace witan::wire
