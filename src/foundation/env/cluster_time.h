// ClusterTime: the time by which a member issues and judges tokens, and measures the age of writes and backups (core
// C4). Tokens travel between members, so a member with a wrong clock would otherwise refuse the tokens of the others,
// or issue tokens that they refuse. It would also take an age such as "ten minutes ago" for another moment than they
// do.
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>

#include "foundation/base/time.h"
#include "foundation/env/loop.h"

namespace witan::env {

// Thread-safe. Copies share their state.
class ClusterTime {
 public:
  // `error` is node::Node::clock_error(). Until the first call, the time is that of the loop.
  void set_clock_error(Duration error) const { error_ms_->store(error / milliseconds(1), std::memory_order_relaxed); }
  WallTime now(const Loop& loop) const { return {loop.wall().ms + error_ms_->load(std::memory_order_relaxed)}; }

 private:
  std::shared_ptr<std::atomic<int64_t>> error_ms_ = std::make_shared<std::atomic<int64_t>>(0);
};

}  // namespace witan::env
