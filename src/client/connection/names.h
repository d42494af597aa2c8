// Names that recipes put into keys and show to people.
#pragma once

#include <algorithm>
#include <cstddef>
#include <string_view>
#include <vector>

#include <fmt/format.h>

#include "foundation/base/result.h"
#include "foundation/base/utf8.h"

namespace witan::client {

// Whether the text has 1 to `longest` bytes of UTF-8 without control characters.
inline bool is_name(std::string_view text, size_t longest) {
  const auto is_control = [](unsigned char c) { return c < ' ' || c == 0x7f; };
  return !text.empty() && text.size() <= longest && std::ranges::none_of(text, is_control) && is_utf8(text);
}

// Errors: Invalid, which names `what` ("a tag") and the limit.
inline Result<> check_name(std::string_view what, std::string_view text, size_t longest) {
  if (is_name(text, longest)) return {};
  return fail(Code::Invalid,
              fmt::format("{} must have 1 to {} bytes of UTF-8 without control characters", what, longest));
}

inline Result<> check_tags(const std::vector<std::string>& tags, size_t most, size_t longest) {
  if (tags.size() > most) return fail(Code::Invalid, fmt::format("there are more than {} tags", most));
  for (const std::string& tag : tags) TRY(check_name("a tag", tag, longest));
  return {};
}

}  // namespace witan::client
