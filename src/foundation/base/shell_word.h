// shell_word(): quotes a text for a command that the user may copy.
#pragma once

#include <string>
#include <string_view>

#include "foundation/base/printable.h"

namespace witan {

// Control characters become escapes, as in printable().
inline std::string shell_word(const std::string& text) {
  constexpr std::string_view kPlain = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_.,:/=";
  if (!text.empty() && text.find_first_not_of(kPlain) == std::string::npos) return text;
  std::string quoted = "'";
  for (const char c : printable(text)) {
    quoted += c;
    if (c == '\'') quoted += R"(\'')";
  }
  return quoted + '\'';
}

}  // namespace witan
