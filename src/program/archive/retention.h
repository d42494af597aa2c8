// Retention: decides when a full backup is old enough to replace the files before it (core B4). No I/O.
//
// A wall clock can jump by days, and the stamps of the cluster follow. So a full backup ages by the monotonic clock of
// the archiver. Wall clocks only give the first age of the backups that the archiver finds at its start.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>
#include "foundation/base/time.h"
#include "program/archive/catalog.h"

namespace witan::archive {

class Retention {
 public:
  explicit Retention(Duration keep) : keep_ms_(keep / milliseconds(1)) {}

  // Starts again with the files of one history. `wall` is the earlier of the clocks of the archiver and of the cluster.
  void reset(const Files& files, Instant now, WallTime wall);
  // Adds a full backup that was just written.
  void add(const FileName& full, Instant now) { fulls_.push_back({.stamp = full.end.stamp, .added = now}); }

  // Returns the argument for delete_before(), once for each full backup that has reached the age `keep`.
  //
  // The downtime between the end of the archive and reset() looks the same as a jump of both clocks. It therefore
  // counts only if the archiver `needs_space`.
  std::optional<WallTime> take_due(Instant now, bool needs_space);

 private:
  struct Full {
    WallTime stamp;
    Instant added;
    int64_t first_age_ms = 0;  // at `added`, without the downtime
    int64_t downtime_ms = 0;
  };

  const int64_t keep_ms_;
  std::vector<Full> fulls_;  // oldest first; without those that were due
};

}  // namespace witan::archive
