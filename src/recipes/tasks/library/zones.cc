#include "recipes/tasks/library/zones.h"

#include <absl/time/time.h>

#include "foundation/os/fork_delay.h"

namespace witan::library {

std::optional<tasks::Zone> find_system_zone(const std::string& name) {
  const os::ForkDelay delay;  // Abseil has one lock for all zones
  absl::TimeZone zone;
  const bool is_loaded = absl::LoadTimeZone(name, &zone);
  if (!is_loaded) return {};
  return [zone](WallTime time) -> milliseconds { return seconds(zone.At(absl::FromUnixMillis(time.ms)).offset); };
}

}  // namespace witan::library
