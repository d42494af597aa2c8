#include "recipes/tasks/timetable.h"

#include <algorithm>
#include <chrono>

#include <absl/strings/ascii.h>
#include <fmt/format.h>

#include "foundation/base/check.h"
#include "foundation/wire/json.h"
#include "recipes/tasks/clock.h"

namespace witan::tasks {
namespace {

constexpr size_t kLongestTimetable = 500;  // bytes; a list of all minutes and hours has 230
constexpr size_t kLongestZoneName = 64;    // twice the longest name of the IANA database
constexpr milliseconds kOneDay = std::chrono::days(1);
constexpr milliseconds kMoment{1};

// Returns the first time after `before` at which `holds` is true. Requires that `holds` is false at `before`, true at
// `after`, and changes once in between.
template <class Predicate>
WallTime bisect_time(WallTime before, WallTime after, Predicate holds) {
  while (after - before > kMoment) {
    const WallTime middle = before + (after - before) / 2;
    if (holds(middle)) {
      after = middle;
    } else {
      before = middle;
    }
  }
  return after;
}

// Returns the first time from `from` to `to` at which the zone has another offset.
std::optional<WallTime> find_clock_change(const Zone& zone, milliseconds offset, WallTime from, WallTime to) {
  const auto differs = [&](WallTime time) { return zone(time) != offset; };
  for (WallTime before = from - kMoment; before < to; before = before + kOneDay) {
    const WallTime after = std::min(before + kOneDay, to);
    if (differs(after)) return bisect_time(before, after, differs);
  }
  return {};
}

// Whether the clocks of the zone have shown the same time before, because they were set back.
bool is_repeated_time(const Zone& zone, WallTime time) {
  const milliseconds earlier_offset = zone(time - kOneDay);
  const milliseconds set_back = earlier_offset - zone(time);
  return set_back > milliseconds(0) && zone(time - set_back) == earlier_offset;
}

}  // namespace

Result<> check_zone_name(std::string_view name) {
  const auto is_allowed = [](char c) { return absl::ascii_isalnum(c) || std::string_view("/_+-").contains(c); };
  // Zones start with a capital letter, unlike the other files of the database, such as "localtime".
  if (!name.empty() && name.size() <= kLongestZoneName && absl::ascii_isupper(name.front()) &&
      std::ranges::all_of(name, is_allowed)) {
    return {};
  }
  return fail(Code::Invalid, "a time zone is a name of the IANA database, such as Europe/Berlin");
}

Result<Timetable> Timetable::parse(std::string_view text) {
  if (text.size() > kLongestTimetable) {
    return fail(Code::Invalid, fmt::format("a cron expression has {} bytes at most", kLongestTimetable));
  }
  Timetable timetable;
  timetable.text_ = text;
  if (text.starts_with(kInterval)) {
    const std::optional<Duration> interval = wire::parse_duration(text.substr(kInterval.size()));
    if (!interval || *interval < seconds(1) || *interval % seconds(1) != Duration::zero()) {
      return fail(Code::Invalid, "the interval of a schedule must be a whole number of seconds, from 1s on");
    }
    timetable.interval_ = std::chrono::floor<milliseconds>(*interval);
    return timetable;
  }
  if (text.starts_with(kZone) || text.starts_with("TZ=")) {
    text.remove_prefix(text.find('=') + 1);
    timetable.zone_name_ = text.substr(0, text.find_first_of(" \t"));
    TRY(check_zone_name(timetable.zone_name_));
    text.remove_prefix(std::min(timetable.zone_name_.size() + 1, text.size()));
    if (text.starts_with(kInterval)) return fail(Code::Invalid, "an interval has no time zone: use a cron expression");
    if (text.contains("TZ=")) return fail(Code::Invalid, "the schedule names two time zones");
  }
  timetable.expression_ = text;
  timetable.cron_ = TRY(Cron::parse(text));
  return timetable;
}

WallTime Timetable::first_match(WallTime from, milliseconds offset) const {
  using std::chrono::minutes;
  const minutes shown = std::chrono::ceil<minutes>(milliseconds(from.ms) + offset);
  return WallTime() + minutes(cron_->first_from(shown.count())) - offset;
}

WallTime Timetable::next(WallTime time, const Zone& zone) const {
  CHECK(zone_name_.empty() == !zone, "a timetable must tick in its own zone");
  if (!cron_) return latest(time) + interval_;
  WallTime from = time + kMoment;
  if (!zone) return first_match(from, milliseconds(0));

  // Each pass searches with one offset, and its match is valid only if the offset lasts until then.
  const bool has_fixed_hours = !cron_->names_every_hour();
  milliseconds offset = zone(time);
  while (true) {
    const WallTime match = first_match(from, offset);
    if (const std::optional<WallTime> change = find_clock_change(zone, offset, from, match)) {
      const milliseconds set_forward = zone(*change) - offset;
      const bool is_skipped = match < *change + set_forward;
      if (has_fixed_hours && is_skipped) return *change;
      from = *change;
      offset = zone(*change);
    } else if (has_fixed_hours && is_repeated_time(zone, match)) {
      from = match + kMoment;
    } else {
      return match;
    }
  }
}

// Uses only next(), so that both functions follow the same rule for changes of the clocks.
WallTime Timetable::latest(WallTime time, const Zone& zone) const {
  if (!cron_) return {time.ms - time.ms % interval_.count()};
  const auto has_no_later_tick = [&](WallTime from) { return next(from, zone) > time; };
  milliseconds span = std::chrono::minutes(1);
  while (has_no_later_tick(time - span)) span *= 2;
  const WallTime first = next(time - span, zone);
  return has_no_later_tick(first) ? first : bisect_time(first, time, has_no_later_tick);
}

}  // namespace witan::tasks
