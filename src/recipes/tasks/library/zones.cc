#include "recipes/tasks/library/zones.h"

#include <absl/time/time.h>

namespace witan::library {

std::optional<tasks::Zone> find_system_zone(const std::string& name) {
  absl::TimeZone zone;
  const bool is_loaded = absl::LoadTimeZone(name, &zone);
  if (!is_loaded) return {};
  return [zone](WallTime time) -> milliseconds { return seconds(zone.At(absl::FromUnixMillis(time.ms)).offset); };
}

}  // namespace witan::library
