// Timetable: the ticks of a schedule. No clock, and no database of time zones.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <string_view>

#include "foundation/base/time.h"
#include "recipes/tasks/cron.h"

namespace witan::tasks {

// A time zone: returns by how much its clocks are ahead of UTC at a time. The offset changes at most once within a day,
// and by a day at most. An empty function is UTC.
using Zone = std::function<milliseconds(WallTime)>;
// Returns the zone of a Timetable::zone_name(); nothing if this machine lacks the zone.
using FindZone = std::optional<Zone> (*)(const std::string& name);

// When the clocks of a zone change, a cron expression that names every hour ticks whenever the clocks show its minutes.
// For any other expression, skipped times make one tick at the change, and a repeated time ticks only the first time.
class Timetable {
 public:
  static constexpr std::string_view kInterval = "@every ";
  static constexpr std::string_view kZone = "CRON_TZ=";

  // Accepts "@every 90s", whose ticks are the multiples of whole seconds since 1970, or a text for Cron::parse(), which
  // may follow a zone: "CRON_TZ=Europe/Berlin 30 4 * * *". Errors: Invalid.
  static Result<Timetable> parse(std::string_view text);

  const std::string& text() const { return text_; }
  const std::string& zone_name() const { return zone_name_; }    // empty: UTC
  const std::string& expression() const { return expression_; }  // of cron, without the zone; empty for an interval
  milliseconds interval() const { return interval_; }            // 0 for cron

  // The first tick after `time`, and the last tick that is not after `time`. Require a time from 1970 on, and the zone
  // of zone_name().
  WallTime next(WallTime time, const Zone& zone = {}) const;
  WallTime latest(WallTime time, const Zone& zone = {}) const;

  // Compares the meaning, and not the spelling.
  friend bool operator==(const Timetable& a, const Timetable& b) {
    return a.cron_ == b.cron_ && a.zone_name_ == b.zone_name_ && a.interval_ == b.interval_;
  }

 private:
  Timetable() = default;
  // The first time from `from` on at which clocks with this constant offset show a minute of the expression.
  WallTime first_match(WallTime from, milliseconds offset) const;

  std::string text_;
  std::string zone_name_;
  std::string expression_;
  milliseconds interval_{};
  std::optional<Cron> cron_;
};

// Errors: Invalid, also for names that mean different zones on different machines, such as paths.
Result<> check_zone_name(std::string_view name);

}  // namespace witan::tasks
