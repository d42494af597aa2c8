// Admissions: the leader's side of joining with a cluster file. An *applicant*, a server that asks to join, is added as
// a learner. After the loss of its disk, it has the name of an existing member, which it replaces later (core M16).
//
// The applicant repeats its call, and each call makes at most one change. The call succeeds when the committed
// membership has the applicant's directory. So the leader keeps no state, and a lost answer adds no second member.
#pragma once

#include <set>
#include <string>
#include <utility>

#include "core/node/calls.h"
#include "core/node/consensus/follower_watch.h"
#include "core/node/consensus/membership_server.h"
#include "core/node/consensus/raft_driver.h"
#include "foundation/base/log.h"

namespace witan::node {

using WantedNames = std::set<std::string>;  // empty: the operator keeps no list

class Admissions {
 public:
  // All references must outlive this object.
  struct Parts {
    RaftDriver& driver;
    const FollowerWatch& followers;
    MembershipServer& membership;
    MemberCalls& calls;
    const WantedNames& wanted;
    Logger log;
  };

  explicit Admissions(Parts parts) : parts_(std::move(parts)) {}

  // Answers the call Admit. A follower passes the call to its leader.
  void answer(MemberId from, const peer::Call& call, peer::Responder respond);

 private:
  // The next functions require that a quorum has just confirmed this leader.
  void decide(const Applicant& applicant, peer::Responder respond);
  // Returns the change that brings the applicant closer to its admission. The error is the reason to wait.
  Result<MembershipServer::Plan> next_change(const Applicant& applicant) const;
  Result<> check_replaceable(const MemberInfo& namesake, const Applicant& applicant) const;

  const Parts parts_;
};

}  // namespace witan::node
