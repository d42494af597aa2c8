// Limits of a store command (core C1). A command above them must be neither proposed nor read, because no member could
// decode it.
#pragma once

#include <cstddef>

namespace witan::api {

inline constexpr int kMaxCommandDepth = 64;            // of nested transactions
inline constexpr size_t kMaxCommandElements = 65'536;  // operations, compares and principals together

}  // namespace witan::api
