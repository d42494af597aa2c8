// ChangeRequests: membership changes that clients of this member requested. The leader appends a change to its log, and
// this member learns the outcome from its own log (core M5).
#pragma once

#include <optional>
#include <vector>

#include "core/node/calls.h"
#include "core/node/consensus/membership_server.h"
#include "core/node/consensus/raft_driver.h"
#include "core/node/ports/member_calls.h"
#include "foundation/base/function.h"
#include "foundation/base/result.h"
#include "foundation/base/time.h"

namespace witan::node {

class ChangeRequests {
 public:
  ChangeRequests(RaftDriver& driver, MemberCalls& calls, MembershipServer& membership)
      : driver_(driver), calls_(calls), membership_(membership) {}

  // `done` runs when the change is complete on this member, or with the reason why it is not.
  void change(MemberChange change, Function<void(Result<ChangeResult>)> done);
  // The state machine has applied the log up to `index`.
  void applied(raft::Index index);
  // Answers the requests whose outcome is known by now. Called when writes have become durable.
  void check();
  // Fails all requests. Used by a deliberate bug only.
  void fail_all();

 private:
  struct PendingChange {
    std::optional<ChangeBegun> begun;  // nullopt: the leader's answer was lost, so `removes` decides
    MemberId removes;                  // kNoMember: the change does not remove a member
    Instant deadline;
    Function<void(Result<ChangeResult>)> done;
  };

  void await_outcome(MemberId removes, Result<ChangeAnswer> answer, Function<void(Result<ChangeResult>)> done);
  std::optional<Result<ChangeResult>> outcome_of(const PendingChange& change) const;
  bool decided_alone(const ChangeBegun& change) const;

  RaftDriver& driver_;
  MemberCalls& calls_;
  MembershipServer& membership_;
  raft::Index applied_;
  std::vector<PendingChange> pending_;
};

}  // namespace witan::node
