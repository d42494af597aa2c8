// ClusterTime: the time by which a member issues and judges tokens (core C4). Tokens travel between members, so a
// member with a wrong clock would otherwise refuse the tokens of the others, or issue tokens that they refuse.
#pragma once

#include <atomic>
#include <cstdint>

#include "foundation/base/time.h"

namespace witan::api {

// Thread-safe.
class ClusterTime {
 public:
  // `error` is node::Node::clock_error().
  void set_clock_error(Duration error) { error_ms_.store(error / milliseconds(1), std::memory_order_relaxed); }
  WallTime at(WallTime own_clock) const { return {own_clock.ms + error_ms_.load(std::memory_order_relaxed)}; }

 private:
  std::atomic<int64_t> error_ms_ = 0;
};

}  // namespace witan::api
