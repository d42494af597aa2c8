// Distance: a leader's estimate of the network's round trip to one peer, from the replies to regular heartbeats.
//
// Queues and pauses only add to a sample, so the estimate falls to a shorter sample at once, and rises slowly. A leader
// that is starved of processor time gets equally long samples from all peers. The slow rise preserves the order of the
// peers until that leader has chosen its successor (core M14).
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>

#include "foundation/base/time.h"

namespace witan::raft {

class Distance {
 public:
  // Starts a sample with the heartbeat of `round`, unless a sample is in progress.
  void on_heartbeat(uint64_t round, Instant now) {
    if (!sample_) sample_ = Sample{.round = round, .sent = now};
  }
  void on_reply(uint64_t round, Instant now) {
    if (!sample_ || round < sample_->round) return;
    // The reply to a later round means that the heartbeat of the sample was lost.
    if (round == sample_->round) add(now - sample_->sent);
    sample_.reset();
  }

  bool is_far() const { return round_trip_ && *round_trip_ >= kFar; }
  // Returns a key that sorts peers by distance. Near peers are equal, and a peer without a sample comes last.
  Duration rank() const {
    if (!round_trip_) return Duration::max();
    return is_far() ? *round_trip_ : Duration::zero();
  }

 private:
  static constexpr Duration kFar = milliseconds(2);  // round trips within a datacenter are shorter
  static constexpr int kRiseSamples = 64;            // by default 6 s, about the time in which a slow leader hands over

  struct Sample {
    uint64_t round;
    Instant sent;
  };

  void add(Duration took) {
    const Duration before = round_trip_.value_or(took);
    round_trip_ = std::min(took, before + (took - before) / kRiseSamples);
  }

  std::optional<Sample> sample_;
  std::optional<Duration> round_trip_;
};

}  // namespace witan::raft
