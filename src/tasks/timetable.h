// Timetable: the ticks of a schedule, in UTC. No clock.
#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "base/result.h"
#include "base/time.h"

namespace witan::tasks {

class Timetable {
 public:
  // Accepts "@every 90s", whose ticks are the multiples of whole seconds since 1970; the five fields of cron, with
  // lists, ranges, steps and names; and @hourly, @daily, @weekly, @monthly and @yearly. Errors: Invalid, also for a
  // date that never comes.
  static Result<Timetable> parse(std::string_view text);

  const std::string& text() const { return text_; }
  // The first tick after `time`, and the last tick that is not after `time`. Require a time from 1970 on.
  WallTime next(WallTime time) const;
  WallTime latest(WallTime time) const;

  friend bool operator==(const Timetable&, const Timetable&) = default;

 private:
  Timetable() = default;
  Result<> parse_cron(std::string_view text);
  bool has_day(int64_t day) const;
  // Returns the first tick from `minute` on, in the direction `step` (1 or -1).
  std::optional<WallTime> search(int64_t minute, int64_t step) const;

  std::string text_;
  int64_t interval_ms_ = 0;           // 0: cron
  std::array<uint64_t, 5> fields_{};  // one bit for each minute, hour, day of the month, month and day of the week
  bool either_day_ = false;           // both fields for days are restricted, so a day has to match only one of them
};

// "2030-01-31T12:00:00Z"
std::string utc_text(WallTime time);

}  // namespace witan::tasks
