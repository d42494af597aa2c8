#include "foundation/base/utf8.h"

#include <utf8cpp/utf8.h>

namespace witan {

size_t utf8_length(std::string_view text) {
  constexpr size_t kLongestCharacter = 4;
  const std::string_view front = text.substr(0, kLongestCharacter);
  if (utf8::find_invalid(front.begin(), front.end()) == front.begin()) return 0;
  auto end = front.begin();
  utf8::unchecked::next(end);
  return end - front.begin();
}

bool is_utf8(std::string_view text) { return utf8::is_valid(text.begin(), text.end()); }

}  // namespace witan
