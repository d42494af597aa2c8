// BackupAge: the age of the newest backup, as one member observes it (core B8). It reads no clock.
//
// store::BackupRecord::covered never falls. After a clock was ahead, that time lies in the future, and later backups do
// not change it. So the member also remembers the last note that it has applied. The age is the largest that any of its
// clocks gives, because a backup that seems too old is the smaller harm.
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>
#include "foundation/base/time.h"

namespace witan::node {

class BackupAge {
 public:
  struct Readings {
    WallTime covered;  // of the store
    WallTime stamp;    // the largest one of the store
    WallTime wall;
    Instant now;
  };

  // Call regularly. Notices a record that has come with a snapshot.
  void observe(const Readings& at) {
    if (at.covered != covered_) restart(at, std::nullopt);
  }

  // A note of a backup up to `time` was applied. A note that `is_replayed` may have been logged long ago.
  void on_note(WallTime time, bool is_replayed, const Readings& at) {
    if (time.ms <= 0) return;
    if (is_replayed) return restart(at, std::nullopt);
    // A slow backup can end after a newer one.
    const bool is_outdated = at.covered == covered_ && at.wall.ms - time.ms > age_ms(at);
    if (!is_outdated) restart(at, std::min(time, at.stamp));
  }

  // Requires that a backup is known.
  int64_t age_ms(const Readings& at) const {
    const int64_t by_record = std::max(at.wall, at.stamp).ms - at.covered.ms;
    if (at.covered != covered_) return by_record;
    return std::max<int64_t>((at.now - since_) / milliseconds(1), noted_ ? at.wall.ms - noted_->ms : by_record);
  }

 private:
  void restart(const Readings& at, std::optional<WallTime> noted) {
    covered_ = at.covered;
    since_ = at.now;
    noted_ = noted;
  }

  WallTime covered_;               // the record to which the other fields belong
  Instant since_;                  // the backup is older than this instant
  std::optional<WallTime> noted_;  // the time in its note, unless the note was replayed or part of a snapshot
};

}  // namespace witan::node
