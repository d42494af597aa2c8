// FollowerWatch: judges the other members of a leader by their answers, and by the entries that wait for them. No I/O.
#pragma once

#include <algorithm>
#include <map>
#include <span>
#include "core/raft/raft.h"
#include "foundation/base/time.h"

namespace witan::node {

// All spans are those of the last observation.
struct FollowerHealth {
  Duration silent{};          // without an answer to a heartbeat
  Duration unacknowledged{};  // entries have waited, and the member has acknowledged none. A snapshot is no wait
  Duration steady{};          // the member has answered, and has stored all entries, within the tolerance

  // A member whose disk hangs is as useless as a dead one.
  Duration failed() const { return std::max(silent, unacknowledged); }
};

// The failure after which a member may be replaced. A short wish must not let one pause cost a member its place.
inline Duration replacement_limit(uint32_t wished_ms, Duration election) {
  return std::max<Duration>(milliseconds(wished_ms), 2 * election);
}

// Only the time in which this member has led and run counts, because a follower or a paused process hears no member.
class FollowerWatch {
 public:
  explicit FollowerWatch(Duration tolerance) : tolerance_(tolerance) {}

  // Must be called at each heartbeat of the leader. `last` is the end of its log.
  void observe(Instant now, std::span<const raft::Progress> followers, raft::Index last);
  // The leader or the term has changed.
  void forget() { followers_.clear(); }

  // All zeros for a member that was not observed.
  FollowerHealth of(MemberId id) const;

 private:
  struct Follower {
    raft::Progress progress;
    raft::Index goal;  // the end of the leader's log when the member reached its previous goal
    Duration behind_goal{};
    FollowerHealth health;
  };

  const Duration tolerance_;
  Instant observed_;
  std::map<MemberId, Follower> followers_;
};

}  // namespace witan::node
