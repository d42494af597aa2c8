// Cron: the minutes of a calendar that an expression of crontab(5) names. No clock and no time zone.
#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <string_view>

#include "foundation/base/result.h"

namespace witan::tasks {

class Cron {
 public:
  // Accepts five fields with lists, ranges, steps and names, or an alias such as @daily. Errors: Invalid, also for a
  // date that never comes.
  static Result<Cron> parse(std::string_view text);

  // Returns the first named minute from `minute` on. Minutes are counted from the start of 1970.
  int64_t first_from(int64_t minute) const { return search(minute).value(); }
  bool names_every_hour() const;

  // Compares the meaning, so "@daily" equals "0 0 * * *".
  friend bool operator==(const Cron&, const Cron&) = default;

 private:
  Cron() = default;
  // Sets the members. Errors: Invalid.
  Result<> parse_fields(std::string_view text);
  // Whether the expression names the day, which is counted from the start of 1970.
  bool has_day(int64_t day) const;
  // As first_from(), but returns nothing if the expression names no existing date.
  std::optional<int64_t> search(int64_t minute) const;

  std::array<uint64_t, 5> fields_{};  // one bit for each minute, hour, day of the month, month and day of the week
  bool has_starred_day_ = false;      // one of the two fields for days starts with "*"
};

}  // namespace witan::tasks
