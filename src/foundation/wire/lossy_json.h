// JSON whose invalid characters must not make the whole text unreadable: the result of a check, and the keys that
// clients of other APIs have stored in the registry. All other JSON is parsed as it is, and so rejected.
#pragma once

#include <string>
#include <string_view>

namespace witan::wire {

// Replaces each byte that is not UTF-8, and each escape of half a surrogate pair, with U+FFFD, as Go's parser does.
std::string with_valid_characters(std::string_view json);

}  // namespace witan::wire
