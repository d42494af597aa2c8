// Conversions between string_view and the uint8_t pointers of nghttp2.
#pragma once

#include <nghttp2/nghttp2.h>

#include <string_view>

namespace witan::wire {

inline std::string_view text_of(const uint8_t* data, size_t size) {
  return {reinterpret_cast<const char*>(data), size};
}

// Builds a header field. `flags` tell nghttp2 which strings it need not copy, because they outlive the call.
inline nghttp2_nv header_field(std::string_view name, std::string_view value, uint8_t flags = NGHTTP2_NV_FLAG_NONE) {
  auto* n = reinterpret_cast<uint8_t*>(const_cast<char*>(name.data()));
  auto* v = reinterpret_cast<uint8_t*>(const_cast<char*>(value.data()));
  return {n, v, name.size(), value.size(), flags};
}

}  // namespace witan::wire
