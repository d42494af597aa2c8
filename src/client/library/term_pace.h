// TermPace: slows down a candidate whose function returns at once, because each term costs the cluster two writes and
// wakes all observers.
#pragma once

#include <algorithm>
#include <condition_variable>
#include <mutex>
#include <stop_token>

#include "client/library/boot_clock.h"
#include "foundation/base/time.h"

namespace witan::library {

class TermPace {
 public:
  // Runs the function of one term. Each empty term in a row doubles the pause before the next campaign.
  template <class Lead>
  void time(Lead lead) {
    const Instant start = boot_now();
    lead();
    const bool was_empty = boot_now() - start < kEmptyTerm;
    pause_ = was_empty ? std::clamp(2 * pause_, kEmptyTerm, kLongestPause) : Duration::zero();
  }

  // Waits for the pause. Returns false after a stop.
  bool await_turn(const std::stop_token& stop) const {
    std::mutex mutex;
    std::unique_lock lock(mutex);
    std::condition_variable_any().wait_for(lock, stop, pause_, [] { return false; });
    return !stop.stop_requested();
  }

 private:
  static constexpr Duration kEmptyTerm = milliseconds(1);  // too short for a write to a disk or a cluster
  static constexpr Duration kLongestPause = seconds(1);

  Duration pause_{};
};

}  // namespace witan::library
