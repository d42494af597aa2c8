// Time as values: functions take instants as arguments and read no clock (ARCHITECTURE.md, section 3, rule 1).
#pragma once

#include <chrono>
#include <compare>
#include <cstdint>
#include <limits>

namespace witan {

using Duration = std::chrono::nanoseconds;
using std::chrono::milliseconds;
using std::chrono::seconds;

// A point of a monotonic clock with an arbitrary zero. Instants of different members must not be compared.
struct Instant {
  int64_t ns = 0;

  static constexpr Instant never() { return Instant{std::numeric_limits<int64_t>::max()}; }
  friend constexpr auto operator<=>(Instant, Instant) = default;
  friend constexpr Instant operator+(Instant a, Duration d) { return Instant{a.ns + d.count()}; }
  friend constexpr Instant operator-(Instant a, Duration d) { return Instant{a.ns - d.count()}; }
  friend constexpr Duration operator-(Instant a, Instant b) { return Duration(a.ns - b.ns); }
};

// Milliseconds since 1970 UTC, as wall clocks show them. For timestamps only, never for deadlines.
struct WallTime {
  int64_t ms = 0;
  friend constexpr auto operator<=>(WallTime, WallTime) = default;
};

}  // namespace witan
