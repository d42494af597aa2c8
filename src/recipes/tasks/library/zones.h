// find_system_zone(): the time zones of this machine, for the schedules of task queues.
#pragma once

#include <optional>
#include <string>

#include "recipes/tasks/timetable.h"

namespace witan::library {

// A tasks::FindZone. The first call for a name reads one small file below $TZDIR or /usr/share/zoneinfo, and the
// process keeps the answer. Requires a name that passes tasks::check_zone_name(). May be called from any thread.
std::optional<tasks::Zone> find_system_zone(const std::string& name);

}  // namespace witan::library
