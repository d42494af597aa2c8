// BandwidthPings: decides when a server acknowledges the pings by which Go's gRPC client measures the bandwidth.
//
// That client sends such a ping after any message, unless its last one is unacknowledged. So with prompt answers, each
// event of a watch costs the server a second wake-up, a read and a write. Here, the answer to a frequent ping is held
// back, which also stops the next ping. No call waits for the answer: the client only widens its windows by it.
#pragma once

#include <string_view>

#include "foundation/base/time.h"

namespace witan::wire {

class BandwidthPings {
 public:
  // The opaque data of these pings. Keep-alive pings have other data, and are never held.
  static constexpr std::string_view kData{"\x02\x04\x10\x10\x09\x0e\x07\x07", 8};
  // A rarer ping is answered at once, because its timer would cost more than the pings that it saves.
  static constexpr Duration kFrequent = milliseconds(50);
  // The client takes this time for the round trip, so a much longer one would slow the growth of its windows.
  static constexpr Duration kHold = milliseconds(100);

  // Returns true if the answer is held until due(). Otherwise the caller answers now.
  bool hold(Instant now) {
    const bool holds = !is_holding() && now < frequent_until_;
    if (holds) due_ = now + kHold;
    frequent_until_ = now + kFrequent;
    return holds;
  }
  // The caller now sends the held answer. Requires is_holding().
  void release(Instant now) {
    due_ = Instant::never();
    frequent_until_ = now + kFrequent;
  }
  bool is_holding() const { return due_ != Instant::never(); }
  Instant due() const { return due_; }

 private:
  Instant due_ = Instant::never();
  Instant frequent_until_{};
};

}  // namespace witan::wire
