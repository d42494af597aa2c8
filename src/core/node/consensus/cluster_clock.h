// ClusterClock: computes the stamps of log entries from the wall clocks of all voters (core C4). It reads no clock; the
// time is an argument.
//
// A single clock may be wrong by years in either direction. Therefore the leader's own clock is limited to within one
// second of the time that the clocks of a majority have reached. No clock stops a write, even if it is set back.
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>

#include "core/node/client.h"
#include "core/raft/types.h"
#include "foundation/base/log.h"
#include "foundation/base/time.h"

namespace witan::node {

class ClusterClock {
 public:
  // `newest`: the largest stamp that is known when the process starts.
  ClusterClock(MemberId self, WallTime newest, Instant now, Logger logger);

  // Sets the members whose clocks are recorded. Only the clocks of voters affect the stamps.
  void set_members(const raft::Configuration& configuration);
  // A message from `member` arrived. `clock` is that member's wall clock when it sent the message, `own` is this
  // member's wall clock now.
  void heard(MemberId member, WallTime clock, Instant now, WallTime own);
  // An entry with this stamp was applied.
  void applied(WallTime stamp, Instant now);

  // Returns the stamp for entries that are appended now. Stamps never decrease. While the clocks are behind the newest
  // stamp, stamps advance at half the pace of real time. Znodes with a TTL and compaction by age are then late, but
  // never early, and they do not stop.
  WallTime stamp(Instant now, WallTime own);
  // Returns the same time as stamp(), without recording it as a stamp.
  WallTime time(Instant now, WallTime own) const;
  // How far that time is ahead of the clocks, which have been set back. Only a leader knows enough clocks.
  int64_t stamps_ahead_ms(Instant now, WallTime own) const { return time(now, own).ms - agreed(now, own).ms; }
  // On a leader: by how much the clocks of a majority are ahead of this member's. A new leader may know only two
  // clocks, and cannot tell which is wrong. So the last report of a leader stands in for the voters not yet heard.
  int64_t own_error_ms(Instant now, WallTime own) const;
  // A follower hears only its leader, which therefore reports its own_error_ms(). Both values must come from one
  // message: an earlier reading of that clock may be from before a step, to which the error does not apply.
  void heard_error(WallTime clock, int64_t error_ms, Instant now);
  // On any other member: the same, by the last report of a leader. 0 without a report, and for a small error, which
  // the delays of messages may have caused.
  int64_t reported_error_ms(Instant now, WallTime own) const;
  ClockReport report(Instant now, WallTime own) const;

 private:
  // A wall clock as its distance from this process' monotonic clock. Delays of messages make the distance too small,
  // never too large. Therefore the largest distance of the last seconds is the most accurate.
  struct Reading {
    bool votes = false;
    bool known = false;       // at least one message has arrived
    int64_t distance_ms = 0;  // largest distance in the current window
    int64_t former_ms = 0;    // largest distance in the previous window
    Instant window;           // start of the current window
    Instant heard;            // time of the last message
    Instant warned;           // time of the last warning about this clock; 0: none

    void add(int64_t distance, Instant now);
    int64_t best_ms() const { return std::max(distance_ms, former_ms); }
  };

  // The time according to the clocks alone, without regard to earlier stamps. If `stand_in` is known, it counts for
  // each voter whose clock is not.
  WallTime agreed(Instant now, WallTime own, const Reading* stand_in = nullptr) const;
  void warn_of_difference(MemberId member, Reading& reading, Instant now, WallTime own) const;
  void warn_of_stamps(WallTime next, Instant now, WallTime own);

  const MemberId self_;
  Logger logger_;
  std::map<MemberId, Reading> readings_;  // of all other members
  WallTime newest_;                       // the largest stamp that was returned or applied
  Instant newest_at_;                     // when newest_ was set
  Reading reported_;                      // the time of the majority, according to leaders
  Instant warned_of_own_;
  Instant warned_of_newest_;
};

}  // namespace witan::node
