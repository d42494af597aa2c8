#include "recipes/tasks/cron.h"

#include <bit>
#include <charconv>
#include <chrono>
#include <span>
#include <vector>

#include <absl/strings/ascii.h>
#include <absl/strings/str_split.h>
#include <fmt/format.h>

namespace witan::tasks {
namespace {

constexpr int64_t kMinutesOfDay = 1440;
// The longest gap between two ticks: February 29 falls on a given day of the week within 40 years.
constexpr int64_t kSearchedDays = int64_t{41} * 366;
constexpr unsigned kLastSunday = 7;  // Sunday is both 0 and 7
constexpr size_t kShortName = 3;     // letters

enum CronField : uint8_t { kMinute, kHour, kDay, kMonth, kWeekday };

constexpr std::string_view kMonthNames[] = {"january", "february", "march",     "april",   "may",      "june",
                                            "july",    "august",   "september", "october", "november", "december"};
constexpr std::string_view kWeekdayNames[] = {"sunday",   "monday", "tuesday", "wednesday",
                                              "thursday", "friday", "saturday"};

struct CronRange {
  std::string_view what;
  unsigned first;
  unsigned last;
  std::span<const std::string_view> names{};  // of the values from `first` on

  unsigned size() const { return last - first + 1; }
};
constexpr std::array<CronRange, 5> kCronRanges = {{
    {"minute", 0, 59},
    {"hour", 0, 23},
    {"day of the month", 1, 31},
    {"month", 1, 12, kMonthNames},
    {"day of the week", 0, kLastSunday, kWeekdayNames},
}};

struct CronAlias {
  std::string_view name;
  std::string_view fields;
};
constexpr CronAlias kCronAliases[] = {
    {"@hourly", "0 * * * *"},  {"@daily", "0 0 * * *"},  {"@midnight", "0 0 * * *"}, {"@weekly", "0 0 * * 0"},
    {"@monthly", "0 0 1 * *"}, {"@yearly", "0 0 1 1 *"}, {"@annually", "0 0 1 1 *"},
};

Result<CronAlias> find_cron_alias(std::string_view name) {
  for (const CronAlias& alias : kCronAliases) {
    if (alias.name == name) return alias;
  }
  if (name == "@reboot") return fail(Code::Invalid, "a queue has no @reboot: submit a task when the program starts");
  return fail(Code::Invalid,
              "the aliases of cron are @hourly, @daily, @midnight, @weekly, @monthly, @yearly and @annually");
}

// Reads a number, or at least three letters of a name.
std::optional<unsigned> cron_value(const std::string& text, const CronRange& range) {
  for (unsigned i = 0; i < range.names.size(); ++i) {
    if (text.size() >= kShortName && range.names[i].starts_with(text)) return range.first + i;
  }
  unsigned number = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), number);
  if (error != std::errc() || end != text.data() + text.size()) return {};
  if (number < range.first || number > range.last) return {};
  return number;
}

// Returns the bits of "*", "5" or "1-5", each with an optional step: "/2". "5/2" runs from 5 to the end of the range.
std::optional<uint64_t> cron_item_bits(const std::string& item, size_t field) {
  const CronRange& range = kCronRanges[field];
  const std::vector<std::string> parts = absl::StrSplit(item, absl::MaxSplits('/', 1));
  const std::vector<std::string> ends = absl::StrSplit(parts[0], absl::MaxSplits('-', 1));
  const bool all = parts[0] == "*";
  const bool open = all || (parts.size() == 2 && ends.size() == 1);
  const auto step = parts.size() == 2 ? cron_value(parts[1], {"step", 1, range.size()}) : 1U;
  const auto first = all ? range.first : cron_value(ends.front(), range);
  auto last = open ? range.last : cron_value(ends.back(), range);
  if (!step || !first || !last) return {};
  if (field == kWeekday && *first > 0 && *last == 0) last = kLastSunday;  // "fri-sun"
  if (*first > *last) return {};
  uint64_t found = 0;
  for (unsigned bit = *first; bit <= *last; bit += *step) found |= uint64_t{1} << bit;
  return found;
}

bool has_bit(uint64_t bits, int64_t bit) { return (bits >> bit & 1) != 0; }

}  // namespace

Result<Cron> Cron::parse(std::string_view text) {
  Cron cron;
  std::string word = absl::AsciiStrToLower(std::string(text));
  absl::StripAsciiWhitespace(&word);
  if (word.starts_with('@')) {
    const CronAlias alias = TRY(find_cron_alias(word));
    TRY(cron.parse_fields(alias.fields));
    return cron;
  }
  TRY(cron.parse_fields(text));
  if (!cron.search(0)) return fail(Code::Invalid, "the cron expression names a date that does not exist");
  return cron;
}

Result<> Cron::parse_fields(std::string_view text) {
  const std::vector<std::string> words =
      absl::StrSplit(absl::AsciiStrToLower(std::string(text)), absl::ByAnyChar(" \t"), absl::SkipEmpty());
  if (words.size() != fields_.size()) {
    return fail(Code::Invalid,
                "a cron expression has five fields, such as \"30 4 * * mon\": minute, hour, day of the "
                "month, month and day of the week");
  }
  has_starred_day_ = words[kDay].starts_with('*') || words[kWeekday].starts_with('*');
  for (size_t field = 0; field < words.size(); ++field) {
    const CronRange& range = kCronRanges[field];
    for (const std::string& item : std::vector<std::string>(absl::StrSplit(words[field], ','))) {
      const std::optional<uint64_t> bits = cron_item_bits(item, field);
      if (!bits) {
        return fail(Code::Invalid,
                    fmt::format("\"{}\" is no {} of cron: use *, or numbers from {} to {}, with a step of {} at most",
                                item, range.what, range.first, range.last, range.size()));
      }
      fields_[field] |= *bits;
    }
  }
  if (has_bit(fields_[kWeekday], kLastSunday)) fields_[kWeekday] |= 1;
  return {};
}

bool Cron::names_every_hour() const {
  return std::popcount(fields_[kHour]) == static_cast<int>(kCronRanges[kHour].size());
}

bool Cron::has_day(int64_t day) const {
  const std::chrono::sys_days point{std::chrono::days(day)};
  const std::chrono::year_month_day date(point);
  if (!has_bit(fields_[kMonth], static_cast<unsigned>(date.month()))) return false;
  const bool in_month = has_bit(fields_[kDay], static_cast<unsigned>(date.day()));
  const bool in_week = has_bit(fields_[kWeekday], std::chrono::weekday(point).c_encoding());
  // crontab(5): if both fields for days are restricted, a day has to match only one of them.
  return has_starred_day_ ? in_month && in_week : in_month || in_week;
}

std::optional<int64_t> Cron::search(int64_t minute) const {
  const int64_t first_day = std::chrono::floor<std::chrono::days>(std::chrono::minutes(minute)).count();
  for (int64_t day = first_day; day < first_day + kSearchedDays; ++day) {
    if (!has_day(day)) continue;
    const int64_t midnight = day * kMinutesOfDay;
    for (int64_t at = day == first_day ? minute - midnight : 0; at < kMinutesOfDay; ++at) {
      if (has_bit(fields_[kHour], at / 60) && has_bit(fields_[kMinute], at % 60)) return midnight + at;
    }
  }
  return {};
}

}  // namespace witan::tasks
