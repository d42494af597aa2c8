// StampLead: how far the stamps of entries were ahead of a wall clock.
//
// Stamps never fall, so they stay ahead after a clock was set back (core C4). An age such as "ten minutes ago" refers
// to the clock. Compared with such stamps, the age would select an older state than its user means (core B8).
#pragma once

#include <fmt/format.h>
#include <algorithm>
#include <cstdint>
#include "foundation/base/result.h"
#include "foundation/base/time.h"

namespace witan::store {

struct StampLead {
  int64_t ms = 0;    // the largest observed lead
  WallTime until{};  // the newest stamp that was ahead

  // Adds the observation that an entry with `stamp` existed when the clock showed `clock`.
  StampLead with(WallTime stamp, WallTime clock) const {
    constexpr int64_t kTolerance_ms = 2000;  // two sound members may each be a second away from the majority
    if (stamp.ms <= clock.ms + kTolerance_ms) return *this;
    return {std::max(ms, stamp.ms - clock.ms), std::max(until, stamp)};
  }

  // `target` is the time that the age means. A lead of a twentieth of the age passes, because ages are round numbers.
  // Error: OutOfRange.
  Result<> check_age(WallTime target, int64_t age_ms) const {
    if (target >= until || ms <= age_ms / 20) return {};
    return fail(Code::OutOfRange,
                fmt::format("this age is ambiguous, because the times of writes were up to {} s ahead of the clock: "
                            "name a revision, or a time that `witan history` or `witan restore --dry-run` lists",
                            ms / 1000));
  }
};

}  // namespace witan::store
