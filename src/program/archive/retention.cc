#include "program/archive/retention.h"

#include <algorithm>

namespace witan::archive {

void Retention::reset(const Files& files, Instant now, WallTime wall) {
  fulls_.clear();
  if (files.empty()) return;
  const WallTime end = std::min(wall, newest_of(files).end.stamp);
  for (const FileName& file : files) {
    if (file.kind != FileName::Kind::Full) continue;
    fulls_.push_back({.stamp = file.end.stamp,
                      .added = now,
                      .first_age_ms = end.ms - std::min(end, file.end.stamp).ms,
                      .downtime_ms = wall.ms - end.ms});
  }
}

std::optional<WallTime> Retention::take_due(Instant now, bool needs_space) {
  const auto young = std::ranges::find_if(fulls_, [&](const Full& full) {
    return full.first_age_ms + (needs_space ? full.downtime_ms : 0) + (now - full.added) / milliseconds(1) < keep_ms_;
  });
  if (young == fulls_.begin()) return std::nullopt;
  const WallTime stamp = (young - 1)->stamp;
  fulls_.erase(fulls_.begin(), young);
  return stamp;
}

}  // namespace witan::archive
