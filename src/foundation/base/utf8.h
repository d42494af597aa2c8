// Checks whether bytes are UTF-8 (RFC 3629, section 4).
#pragma once

#include <cstddef>
#include <string_view>

namespace witan {

// Returns the length of the first character of `text` in bytes; 0 if the bytes at the front are not UTF-8. Requires:
// `text` is not empty.
size_t utf8_length(std::string_view text);

bool is_utf8(std::string_view text);

}  // namespace witan
