#include "tasks/timetable.h"

#include <charconv>
#include <chrono>
#include <utility>
#include <vector>

#include <absl/strings/ascii.h>
#include <absl/strings/str_split.h>
#include <fmt/format.h>

#include "wire/json.h"

namespace witan::tasks {
namespace {

constexpr size_t kLongestTimetable = 500;  // bytes; a list of all minutes and hours has 230
constexpr int64_t kMinuteMs = 60'000;
constexpr int64_t kMinutesOfDay = 1440;
// The longest gap between two ticks: February 29 falls on a given day of the week within 40 years.
constexpr int64_t kSearchedDays = int64_t{41} * 366;

enum CronField : uint8_t { kMinute, kHour, kDay, kMonth, kWeekday };

struct CronRange {
  std::string_view what;
  unsigned first;
  unsigned last;
  std::string_view names{};  // three letters and a space for each value from `first` on
};
constexpr std::array<CronRange, 5> kCronRanges = {{
    {"minute", 0, 59},
    {"hour", 0, 23},
    {"day of the month", 1, 31},
    {"month", 1, 12, "jan feb mar apr may jun jul aug sep oct nov dec "},
    {"day of the week", 0, 7, "sun mon tue wed thu fri sat "},  // 7 is Sunday, too
}};

constexpr std::pair<std::string_view, std::string_view> kCronAliases[] = {{"@hourly", "0 * * * *"},
                                                                          {"@daily", "0 0 * * *"},
                                                                          {"@weekly", "0 0 * * 0"},
                                                                          {"@monthly", "0 0 1 * *"},
                                                                          {"@yearly", "0 0 1 1 *"}};

std::optional<unsigned> cron_value(const std::string& text, const CronRange& range) {
  if (const size_t at = range.names.find(text + " "); text.size() == 3 && at != std::string_view::npos) {
    return range.first + static_cast<unsigned>(at / 4);
  }
  unsigned value = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), value);
  if (error != std::errc() || end != text.data() + text.size() || value < range.first || value > range.last) return {};
  return value;
}

// Returns the bits of "*", "5" or "1-5", each with an optional step: "/2". "5/2" runs from 5 to the end of the range.
std::optional<uint64_t> cron_bits(const std::string& item, const CronRange& range) {
  const std::vector<std::string> parts = absl::StrSplit(item, absl::MaxSplits('/', 1));
  const std::vector<std::string> ends = absl::StrSplit(parts[0], absl::MaxSplits('-', 1));
  const bool all = parts[0] == "*";
  const bool open = all || (parts.size() == 2 && ends.size() == 1);
  const auto step = parts.size() == 2 ? cron_value(parts[1], {"step", 1, range.last}) : 1U;
  const auto first = all ? range.first : cron_value(ends.front(), range);
  const auto last = open ? range.last : cron_value(ends.back(), range);
  if (!step || !first || !last || *first > *last) return {};
  uint64_t bits = 0;
  for (unsigned value = *first; value <= *last; value += *step) bits |= uint64_t{1} << value;
  return bits;
}

bool has_bit(uint64_t bits, int64_t bit) { return (bits >> bit & 1) != 0; }

}  // namespace

Result<Timetable> Timetable::parse(std::string_view text) {
  if (text.size() > kLongestTimetable) {
    return fail(Code::Invalid, fmt::format("a cron expression has {} bytes at most", kLongestTimetable));
  }
  Timetable timetable;
  timetable.text_ = text;
  if (constexpr std::string_view kEvery = "@every "; text.starts_with(kEvery)) {
    const std::optional<Duration> interval = wire::parse_duration(text.substr(kEvery.size()));
    if (!interval || *interval < seconds(1) || *interval % seconds(1) != Duration::zero()) {
      return fail(Code::Invalid, "the interval of a schedule must be a whole number of seconds, from 1s on");
    }
    timetable.interval_ms_ = *interval / milliseconds(1);
    return timetable;
  }
  for (const auto& [alias, meaning] : kCronAliases) {
    if (text == alias) text = meaning;
  }
  TRY(timetable.parse_cron(text));
  return timetable;
}

Result<> Timetable::parse_cron(std::string_view text) {
  const std::vector<std::string> words =
      absl::StrSplit(absl::AsciiStrToLower(std::string(text)), absl::ByAnyChar(" \t"), absl::SkipEmpty());
  if (words.size() != fields_.size()) {
    return fail(Code::Invalid,
                "a cron expression has five fields, such as \"30 4 * * mon\": minute, hour, day of the "
                "month, month and day of the week");
  }
  for (size_t field = 0; field < words.size(); ++field) {
    const CronRange& range = kCronRanges[field];
    for (const std::string& item : std::vector<std::string>(absl::StrSplit(words[field], ','))) {
      const std::optional<uint64_t> bits = cron_bits(item, range);
      if (!bits) {
        return fail(Code::Invalid, fmt::format("\"{}\" is no {} of cron: use *, or numbers from {} to {}", item,
                                               range.what, range.first, range.last));
      }
      fields_[field] |= *bits;
    }
  }
  if (has_bit(fields_[kWeekday], 7)) fields_[kWeekday] |= 1;
  either_day_ = !words[kDay].starts_with('*') && !words[kWeekday].starts_with('*');
  if (!search(0, 1)) return fail(Code::Invalid, "the cron expression names a date that does not exist");
  return {};
}

bool Timetable::has_day(int64_t day) const {
  const std::chrono::sys_days point{std::chrono::days(day)};
  const std::chrono::year_month_day date(point);
  const bool in_month = has_bit(fields_[kDay], static_cast<unsigned>(date.day()));
  const bool in_week = has_bit(fields_[kWeekday], std::chrono::weekday(point).c_encoding());
  return has_bit(fields_[kMonth], static_cast<unsigned>(date.month())) &&
         (either_day_ ? in_month || in_week : in_month && in_week);
}

std::optional<WallTime> Timetable::search(int64_t minute, int64_t step) const {
  int64_t day = minute / kMinutesOfDay;
  int64_t from = minute % kMinutesOfDay;
  for (int64_t searched = 0; searched < kSearchedDays; ++searched, day += step) {
    int64_t at = std::exchange(from, step > 0 ? 0 : kMinutesOfDay - 1);
    if (!has_day(day)) continue;
    for (; at >= 0 && at < kMinutesOfDay; at += step) {
      if (has_bit(fields_[kHour], at / 60) && has_bit(fields_[kMinute], at % 60)) {
        return WallTime{(day * kMinutesOfDay + at) * kMinuteMs};
      }
    }
  }
  return {};
}

WallTime Timetable::next(WallTime time) const {
  if (interval_ms_ != 0) return {latest(time).ms + interval_ms_};
  return search(time.ms / kMinuteMs + 1, 1).value();
}

WallTime Timetable::latest(WallTime time) const {
  if (interval_ms_ != 0) return {time.ms - time.ms % interval_ms_};
  return search(time.ms / kMinuteMs, -1).value();
}

std::string utc_text(WallTime time) {
  const std::chrono::sys_time<milliseconds> point{milliseconds(time.ms)};
  const auto day = std::chrono::floor<std::chrono::days>(point);
  const std::chrono::year_month_day date(day);
  const int64_t second = (point - day) / seconds(1);
  return fmt::format("{:04}-{:02}-{:02}T{:02}:{:02}:{:02}Z", static_cast<int>(date.year()),
                     static_cast<unsigned>(date.month()), static_cast<unsigned>(date.day()), second / 3600,
                     second / 60 % 60, second % 60);
}

}  // namespace witan::tasks
