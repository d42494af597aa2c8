#include "foundation/wire/limits.h"

#include <algorithm>

namespace witan::wire {

bool TokenBucket::take(Instant now) {
  if (now > filled_) {
    const int64_t elapsed = (now - filled_).count();
    const bool fills_up = rate_ > 0 && elapsed > full_ / rate_;  // also prevents an overflow of the product below
    tokens_ = fills_up ? full_ : std::min(full_, tokens_ + elapsed * rate_);
    filled_ = now;
  }
  if (tokens_ < kToken) return false;
  tokens_ -= kToken;
  return true;
}

bool PingLimiter::allow(Instant now, bool streams_open) {
  constexpr int kMaxStrikes = 2;
  constexpr Duration kWithoutStreams = std::chrono::hours(2);
  const Duration since = now - last_;
  const bool first = !any_ping_;
  any_ping_ = true;
  last_ = now;
  if (strikes_reset_) {
    strikes_reset_ = false;
    strikes_ = 0;
    return true;
  }
  if (!first && since < (streams_open ? minimum_ : std::max(kWithoutStreams, minimum_))) ++strikes_;
  return strikes_ <= kMaxStrikes;
}

// The expected size grows at once and shrinks step by step. The expected size is never less than a sixteenth of the
// limit, because small answers do not mean that the next hundred answers are small.
void AnswerBudget::answered(size_t bytes) {
  --under_way_;
  expected_ = std::max({bytes, expected_ / 2, high_ / 16});
}

}  // namespace witan::wire
