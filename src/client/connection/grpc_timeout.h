// The header grpc-timeout, which tells a server when the client gives up a call.
#pragma once

#include <algorithm>
#include <cstdint>
#include <string>

#include "foundation/base/time.h"

namespace witan::client {

// Rounds up, so that the server does not give up before the client.
inline std::string grpc_timeout_text(Duration left) {
  constexpr int64_t kLargest = 99'999'999;  // the value has at most eight digits
  const int64_t in_ms = std::max<int64_t>(std::chrono::ceil<milliseconds>(left).count(), 1);
  if (in_ms <= kLargest) return std::to_string(in_ms) + 'm';
  return std::to_string(std::min(in_ms / 1000 + 1, kLargest)) + 'S';
}

}  // namespace witan::client
