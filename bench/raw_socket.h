// Shared by the programs that use sockets directly, so that their own cost does not hide that of the other side.
#pragma once

#include <cstddef>
#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <string>
#include <string_view>

namespace witan::bench {

[[noreturn]] inline void give_up(const char* what) {
  std::perror(what);
  std::_Exit(1);
}
inline void require(bool holds, const char* what) {
  if (!holds) give_up(what);
}

// Appends `value` in big-endian order.
inline void add_number(std::string& out, size_t value, int bytes) {
  for (int i = bytes - 1; i >= 0; --i) out.push_back(static_cast<char>(value >> (8 * i)));
}

inline size_t number_of(std::string_view bytes) {
  size_t value = 0;
  for (const char byte : bytes) value = value << 8 | static_cast<uint8_t>(byte);
  return value;
}

}  // namespace witan::bench
