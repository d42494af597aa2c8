#include "foundation/wire/lossy_json.h"

#include <absl/strings/ascii.h>

#include "foundation/base/utf8.h"

namespace witan::wire {
namespace {

// True if `text` begins with the escape of a surrogate whose second digit is one of `digits`.
bool begins_with_surrogate(std::string_view text, std::string_view digits) {
  return text.size() >= 6 && text.starts_with("\\u") && absl::ascii_tolower(text[2]) == 'd' &&
         digits.contains(absl::ascii_tolower(text[3])) && absl::ascii_isxdigit(text[4]) &&
         absl::ascii_isxdigit(text[5]);
}

}  // namespace

std::string with_valid_characters(std::string_view json) {
  if (!json.contains("\\u") && is_utf8(json)) return std::string(json);
  std::string out;
  for (std::string_view text = json; !text.empty();) {
    size_t valid = text.starts_with("\\\\") ? 2 : utf8_length(text);
    size_t invalid = valid == 0 ? 1 : 0;
    if (begins_with_surrogate(text, "89ab") && begins_with_surrogate(text.substr(6), "cdef")) {
      valid = 12;
    } else if (begins_with_surrogate(text, "89abcdef")) {
      invalid = 6;
    }
    out += invalid > 0 ? "\xef\xbf\xbd" : text.substr(0, valid);
    text.remove_prefix(invalid > 0 ? invalid : valid);
  }
  return out;
}

}  // namespace witan::wire
