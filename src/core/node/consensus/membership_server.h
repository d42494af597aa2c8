// MembershipServer: serves requests about the membership: changes, the records that started members publish, and the
// list for joining members. Only the leader can change the membership.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <utility>

#include "core/node/calls.h"
#include "core/node/consensus/raft_driver.h"
#include "core/node/membership.h"
#include "core/node/ports/member_calls.h"
#include "core/peer/peer.h"
#include "foundation/base/blob.h"
#include "foundation/base/function.h"
#include "foundation/base/result.h"

namespace witan::node {

struct MembershipOptions {
  std::string token;
  uint64_t cluster_id = 0;
  size_t max_learners = 1;
  bool reachable = true;  // other members can connect to this one
};

class MembershipServer {
 public:
  MembershipServer(MembershipOptions options, RaftDriver& driver, MemberCalls& calls)
      : options_(std::move(options)), driver_(driver), calls_(calls) {}

  void set_unreachable() { options_.reachable = false; }
  // Appends a change to the log after a quorum has confirmed that this member is the leader. The error of the Result is
  // NotLeader or that of raft::ProposeMembership; a MemberFailure rejects the change itself.
  void change(MemberChange change, Function<void(Result<ChangeAnswer>)> done);
  // The same for a change that no client can request. `plan` may be called several times.
  using Plan = Function<std::expected<PlannedChange, MemberFailure>(const raft::Configuration&, const ChangeContext&)>;
  void change_by(Plan plan, Function<void(Result<ChangeAnswer>)> done);
  MembersAnswer list(bool confirmed) const;
  // Writes the record that a started member has published to the membership. Errors: NotFound; Refused: the member has
  // another data directory than before (core M1b); those of raft::ProposeMembership.
  void record(MemberId id, const MemberRecord& published, Function<void(Result<>)> done);

  // Answers to the calls ChangeMembers, Publish, AskMembers and Join.
  void answer_change(const peer::Call& call, peer::Responder respond);
  void answer_publish(MemberId from, const peer::Call& call, peer::Responder respond);
  void answer_members(MemberId from, peer::Responder respond);
  void answer_join(MemberId from, const peer::Call& call, peer::Responder respond);

 private:
  // The time at which a request arrived.
  struct RequestTime {
    Instant when;
    uint64_t round;  // the last heartbeat round that began before `when`
  };

  void begin_change(Plan plan, RequestTime asked, Function<void(Result<ChangeAnswer>)> done);
  void propose_change(PlannedChange planned, Function<void(Result<ChangeAnswer>)> done);
  Blob member_list(bool confirmed) const { return encode_members(list(confirmed)); }

  MembershipOptions options_;
  RaftDriver& driver_;
  MemberCalls& calls_;
};

}  // namespace witan::node
