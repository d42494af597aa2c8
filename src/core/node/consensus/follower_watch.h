// FollowerWatch: the leader's failure detector. At each heartbeat it compares raft's progress of each follower with the
// progress at the previous heartbeat, and measures for how long the follower has failed or has kept up. No I/O.
//
// Under load, even a healthy follower rarely has the newest entry. So each follower gets a *target*: the leader's last
// index at the time when the follower reached its previous target. A follower keeps up if it reaches each target within
// the tolerance, as in the catch-up rounds of the Raft thesis 4.2.1.
#pragma once

#include <algorithm>
#include <map>
#include <span>
#include "core/raft/raft.h"
#include "foundation/base/time.h"

namespace witan::node {

// Each field states for how long a condition has held without interruption, up to the last call of observe().
struct FollowerHealth {
  Duration silent{};          // the follower has answered no heartbeat
  Duration unacknowledged{};  // the follower lacks entries, has acknowledged none, and receives no snapshot
  Duration steady{};          // the follower has answered heartbeats and reached its targets within the tolerance

  // Both conditions count, because a follower whose disk hangs still answers heartbeats but helps no commit.
  Duration failed() const { return std::max(silent, unacknowledged); }
};

// Returns for how long a voter must have failed before it is replaced. `wished_ms` is the configured time. The minimum
// is two election timeouts, so that one short pause of a voter does not cause its removal.
inline Duration replacement_limit(uint32_t wished_ms, Duration election) {
  return std::max<Duration>(milliseconds(wished_ms), 2 * election);
}

// Counts only the time in which this member was a running leader, because it receives no answers at other times.
class FollowerWatch {
 public:
  // `tolerance` is the delay at which a follower stops being steady. Consensus passes the election timeout.
  explicit FollowerWatch(Duration tolerance) : tolerance_(tolerance) {}

  // Must be called at each heartbeat of the leader. `last` is the end of its log.
  void observe(Instant now, std::span<const raft::Progress> followers, raft::Index last);
  // Must be called when the leader or the term changes.
  void forget() { followers_.clear(); }

  // All zeros for a member that was not observed.
  FollowerHealth of(MemberId id) const;

 private:
  struct Follower {
    raft::Progress progress;  // at the last call of observe()
    raft::Index target;
    Duration behind_target{};  // for how long the follower has lacked the entry `target`
    FollowerHealth health;
  };

  const Duration tolerance_;
  Instant observed_;
  std::map<MemberId, Follower> followers_;
};

}  // namespace witan::node
