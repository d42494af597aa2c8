#include "program/cli/recovery/moment.h"

#include <absl/time/time.h>
#include <fmt/format.h>
#include <cstdint>
#include <cstdlib>
#include <ctime>
#include "client/connection/error_kind.h"
#include "program/settings/values.h"

namespace witan::cli {

namespace {

// The C library reads all forms of TZ, as `date` does. Abseil would take a rule of POSIX such as "EST5" for UTC.
absl::Duration local_offset_at(absl::Time time) {
  const time_t whole_seconds = absl::ToTimeT(time);
  tm parts{};
  ::localtime_r(&whole_seconds, &parts);
  return absl::Seconds(parts.tm_gmtoff);
}

// `reading` is a local time that was parsed as UTC. If a change of the offset repeats or skips that time, the offset
// before the change counts.
absl::Time from_local(absl::Time reading) {
  const absl::Duration before = local_offset_at(reading - absl::Hours(24));
  const absl::Duration after = local_offset_at(reading + absl::Hours(24));
  const bool is_after = local_offset_at(reading - before) != before && local_offset_at(reading - after) == after;
  return reading - (is_after ? after : before);
}

// The C library silently uses UTC for a name such as "Europe/Paris" that the machine's database lacks.
Result<> check_local_zone() {
  const char* const variable = std::getenv("TZ");  // NOLINT(concurrency-mt-unsafe): no thread changes the environment
  std::string name = variable == nullptr ? "" : variable;
  if (name.starts_with(':')) name.erase(0, 1);
  const bool is_place = name.contains('/') && !name.contains(',') && !name.starts_with('/') && name != "Etc/UTC";
  absl::TimeZone zone;
  const bool is_known = !is_place || absl::LoadTimeZone(name, &zone);
  if (is_known) return {};
  return fail(Code::Invalid,
              fmt::format("the time zone TZ={} is unknown: end the time with Z or an offset such as +02:00", name));
}

}  // namespace

Result<undo::Moment> parse_moment(std::string_view flag, const std::string& text) {
  if (const auto revision = config::parse_number(text, 1, INT64_MAX))
    return undo::Moment{.revision = store::Revision(static_cast<int64_t>(*revision))};
  if (const auto age = config::parse_duration(text); age && text != "0")
    return undo::Moment{.ago_ms = *age / milliseconds(1)};
  for (const std::string date : {"%E4Y-%m-%d%ET", "%E4Y-%m-%d "}) {
    for (const char* const clock : {"%H:%M:%E*S %Ez", "%H:%M:%E*S", "%H:%M %Ez", "%H:%M"}) {
      absl::Time time;
      const bool fits = absl::ParseTime(date + clock, text, &time, nullptr);
      if (!fits || time <= absl::UnixEpoch() || time == absl::InfiniteFuture()) continue;
      const bool is_local = !std::string_view(clock).ends_with("%Ez");
      if (is_local) TRY(check_local_zone());
      return undo::Moment{.time_ms = absl::ToUnixMillis(is_local ? from_local(time) : time)};
    }
  }
  return fail(Code::Invalid, fmt::format("{} {}: expected a revision, an age such as 10m, or a time such as "
                                         "2030-01-02T15:04:05Z or '2030-01-02 15:04'",
                                         flag, text));
}

Error explain_missing_service(Error error) {
  if (client::error_kind(error) == client::ErrorKind::UnknownService)
    error.message = "the server is etcd or an earlier release of Witan, and lacks this function";
  return error;
}

}  // namespace witan::cli
