// Backoff: the pauses between the attempts of an operation that keeps failing.
#pragma once

#include <algorithm>
#include <cstdint>
#include <utility>

#include "foundation/base/rng.h"
#include "foundation/base/time.h"

namespace witan::client {

// The pauses double from 50 ms to 2 s. Random jitter shortens each pause by up to half, so that clients that failed
// together do not retry together. No pause is 0, so a failing operation never runs in a tight loop.
class Backoff {
 public:
  static constexpr Duration kFirst = milliseconds(50);
  static constexpr Duration kLongest = seconds(2);

  // Returns the pause before the next attempt.
  Duration next(Rng& rng) {
    const Duration longest = std::exchange(longest_, std::min(longest_ * 2, kLongest));
    return longest - Duration(static_cast<int64_t>(rng.below(static_cast<uint64_t>(longest.count() / 2))));
  }
  // Called when an attempt succeeded.
  void reset() { longest_ = kFirst; }

 private:
  Duration longest_ = kFirst;
};

}  // namespace witan::client
