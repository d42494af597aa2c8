#include "foundation/base/printable.h"

#include <algorithm>

#include <fmt/format.h>

#include "foundation/base/utf8.h"

namespace witan {
namespace {

std::string escape_controls(std::string_view text, bool keep_lines) {
  std::string out;
  out.reserve(text.size());
  while (!text.empty()) {
    const size_t length = utf8_length(text);
    const std::string_view character = text.substr(0, std::max<size_t>(length, 1));
    text.remove_prefix(character.size());
    // The last byte of a control character is its code point.
    const auto last = static_cast<unsigned char>(character.back());
    const bool control = last < 0x20 || last == 0x7f || (character.front() == '\xc2' && last < 0xa0);
    if ((length > 0 && !control) || (keep_lines && (last == '\n' || last == '\t'))) {
      out += character;
    } else if (keep_lines && control) {
      out += fmt::format("\\u{:04x}", last);
    } else if (last == '\n') {
      out += "\\n";
    } else {
      for (const char byte : character) out += fmt::format("\\x{:02x}", static_cast<unsigned char>(byte));
    }
  }
  return out;
}

}  // namespace

std::string printable(std::string_view text) { return escape_controls(text, false); }
std::string printable_lines(std::string_view text) { return escape_controls(text, true); }

}  // namespace witan
