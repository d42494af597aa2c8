#include "program/cli/recovery/moment.h"

#include <absl/time/time.h>
#include <fmt/format.h>
#include <cstdint>
#include "program/settings/values.h"

namespace witan::cli {

Result<undo::Moment> parse_moment(std::string_view flag, const std::string& text) {
  if (const auto revision = config::parse_number(text, 1, INT64_MAX))
    return undo::Moment{.revision = store::Revision(static_cast<int64_t>(*revision))};
  if (const auto age = config::parse_duration(text); age && text != "0")
    return undo::Moment{.ago_ms = *age / milliseconds(1)};
  for (const std::string date : {"%E4Y-%m-%d%ET", "%E4Y-%m-%d "}) {
    for (const char* const clock : {"%H:%M:%E*S %Ez", "%H:%M:%E*S", "%H:%M %Ez", "%H:%M"}) {
      absl::Time time;
      const bool fits = absl::ParseTime(date + clock, text, absl::LocalTimeZone(), &time, nullptr);
      if (fits && time > absl::UnixEpoch() && time < absl::InfiniteFuture())
        return undo::Moment{.time_ms = absl::ToUnixMillis(time)};
    }
  }
  return fail(Code::Invalid, fmt::format("{} {}: expected a revision, an age such as 10m, or a time such as "
                                         "2030-01-02T15:04:05Z or '2030-01-02 15:04'",
                                         flag, text));
}

Error explain_missing_service(Error error) {
  if (error.message.starts_with("unknown service"))
    error.message = "the server is etcd or an earlier release of Witan, and lacks this function";
  return error;
}

}  // namespace witan::cli
