// Limits for what a client may ask of the server. The time is passed in; no clock is read.
#pragma once

#include <cstddef>
#include <cstdint>

#include "foundation/base/planted.h"
#include "foundation/base/time.h"

namespace witan::wire {

// Allows a burst of `burst` events, and `rate` events a second on average.
class TokenBucket {
 public:
  TokenBucket(uint32_t burst, uint32_t rate, Instant now)
      : full_(burst * kToken), rate_(rate), tokens_(full_), filled_(now) {}

  // Takes a token; false if there is none. A `now` before the last one adds no tokens.
  bool take(Instant now);

 private:
  static constexpr int64_t kToken = 1'000'000'000;  // parts of a token; a rate of 1 adds one part each nanosecond
  int64_t full_;
  int64_t rate_;
  int64_t tokens_;  // 0 <= tokens <= full
  Instant filled_;
};

// Detects clients that send too many pings, by the rules of gRPC's keep-alive enforcement (gRFC A8 and A18). A ping
// less than `minimum` after the last one is a strike (two hours if no stream is open). More than two strikes are too
// many. Anything that the server sends for a call resets the strikes, because clients ping while they receive, to
// measure the bandwidth.
class PingLimiter {
 public:
  explicit PingLimiter(Duration minimum) : minimum_(minimum) {}

  // Counts a ping. Returns false if the client has sent too many.
  bool allow(Instant now, bool streams_open);
  // Called when the server sends anything for a call.
  void reset_strikes() { strikes_reset_ = true; }

 private:
  Duration minimum_;
  Instant last_{};
  int strikes_ = 0;
  bool any_ping_ = false;       // allow() was called before
  bool strikes_reset_ = false;  // the next ping resets strikes_ and is allowed
};

// Limits how many requests of a client run at the same time, so that their answers fit into `high` bytes. The size of
// an answer is unknown in advance, so it is expected to be as large as those before. The first request runs alone.
class AnswerBudget {
 public:
  // `high`: no request begins if unsent and expected answers would exceed this many bytes. A client that reads its
  // answers may always run one request, whatever the size of the answer.
  explicit AnswerBudget(size_t high) : high_(high), expected_(high) {}

  // `unsent`: bytes of answers that the client has not received yet.
  bool allows(size_t unsent) const {
    if (planted(Bug::AnswersWithoutBudget)) return true;
    return unsent < high_ && (under_way_ == 0 || unsent + (under_way_ + 1) * expected_ <= high_);
  }
  void asked() { ++under_way_; }
  void answered(size_t bytes);

 private:
  size_t high_;
  size_t expected_;       // expected size of an answer
  size_t under_way_ = 0;  // requests between asked() and answered()
};

}  // namespace witan::wire
