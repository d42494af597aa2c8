// Autopilot: the changes that a leader makes without an operator. It promotes members that have joined, replaces failed
// voters by spares or by empty servers of their names (core M12, M16), and moves the leadership to the preferred
// member or away from a slow one (core M13, M14).
#pragma once

#include <optional>
#include <vector>
#include "core/node/consensus/follower_watch.h"
#include "core/node/consensus/leadership_transfer.h"
#include "core/node/consensus/membership_server.h"
#include "core/node/consensus/pace_watch.h"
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
    bool leaves_when_slow = true;
    Logger log;
  };

  explicit Autopilot(const Parts& parts) : parts_(parts) {}

  // Starts at most one step, and none while another step or change is in progress. Called at the leader's heartbeats.
  void run();

 private:
  struct Seat {
    MemberId id;
    bool votes = false;
    MemberRecord record;
    FollowerHealth health;
  };
  struct Promotion {
    const Seat* learner = nullptr;
    const Seat* replaced = nullptr;  // null: the number of voters rises
  };

  bool has_caught_up(const Seat& learner) const;
  // A replacement comes before a new voter, and a spare in the zone of the failed voter before other spares.
  std::optional<Promotion> choose_promotion(const std::vector<Seat>& seats) const;
  void promote(Promotion promotion);
  // Transfers the leadership to the steady voter with the highest priority, if that is above this member's or
  // if this member alone is slow.
  void prefer_leader(const std::vector<Seat>& seats);

  Parts parts_;
  bool is_busy_ = false;
  Instant next_run_;
  int transfers_ = 0;  // recent ones; each doubles the wait before the next
  Instant last_transfer_;
};

}  // namespace witan::node
