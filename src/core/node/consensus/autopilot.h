// Autopilot: the changes that a leader makes without an operator, in the order of their precedence:
//   1. It replaces a failed voter by a *spare*, a learner that stands by for this purpose (core M12), or by a learner
//      with the voter's name, such as the same server after the loss of its disk (core M16).
//   2. It promotes a learner that has asked for a vote.
//   3. It transfers the leadership to a voter with a higher priority, or because the leader is slow (core M13, M14).
// Only a *steady* member gets a vote or the leadership: it answers heartbeats and keeps up with the log
// (follower_watch.h). Each member publishes its settings for these decisions as the `wishes` in its record.
#pragma once

#include <optional>
#include <vector>
#include "core/node/consensus/follower_watch.h"
#include "core/node/consensus/leadership_transfer.h"
#include "core/node/consensus/membership_server.h"
#include "core/node/consensus/pace_watch.h"
#include "core/node/consensus/progress_watch.h"
#include "core/node/consensus/raft_driver.h"
#include "core/node/membership.h"
#include "foundation/base/log.h"

namespace witan::node {

class Autopilot {
 public:
  struct Parts {
    RaftDriver& driver;
    const FollowerWatch& followers;
    MembershipServer& membership;
    LeadershipTransfer& transfer;
    const PaceWatch& pace;
    const ProgressWatch& progress;
    bool leaves_when_slow = true;  // a slow leader transfers its leadership
    Logger log;
  };

  explicit Autopilot(const Parts& parts) : parts_(parts) {}

  // Starts at most one step, and none while another step or change is in progress. Called at the leader's heartbeats.
  void run();

 private:
  struct MemberState {
    MemberId id;
    bool votes = false;
    MemberRecord record;
    FollowerHealth health;  // all zeros for the leader
  };
  struct Promotion {
    const MemberState* learner = nullptr;
    const MemberState* replaced = nullptr;  // null: the number of voters rises
  };

  bool has_caught_up(const MemberState& learner) const;
  // A replacement comes before a new voter, and a spare in the zone of the failed voter before other spares.
  std::optional<Promotion> choose_promotion(const std::vector<MemberState>& members) const;
  void promote(Promotion promotion);
  // Transfers the leadership to the steady voter with the highest priority, if that is above this member's or
  // if this member alone is slow. Among equal priorities, the nearest voter is chosen (core M14a).
  void prefer_leader(const std::vector<MemberState>& members);

  Parts parts_;
  bool is_busy_ = false;  // a promotion or transfer is in progress
  Instant next_run_;
  int transfers_ = 0;  // since the backoff was reset; each transfer doubles the wait before the next
  Instant last_transfer_;
};

}  // namespace witan::node
