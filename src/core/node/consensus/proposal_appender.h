// ProposalAppender: appends proposals to the log of the leader, with the cluster's time as their stamp (core C4). Other
// members forward their proposals to it.
#pragma once

#include <vector>

#include "core/node/consensus/cluster_clock.h"
#include "core/node/consensus/leader_stats.h"
#include "core/node/consensus/raft_driver.h"
#include "core/node/ports/proposal.h"
#include "core/peer/peer.h"
#include "core/store/command.h"
#include "foundation/base/blob.h"
#include "foundation/base/function.h"

namespace witan::node {

class ProposalAppender {
 public:
  ProposalAppender(RaftDriver& driver, ClusterClock& clock, LeaderStats& stats)
      : driver_(driver), clock_(clock), stats_(stats) {}

  // Appends a batch of this member's proposals. `done` gets the batch back, and the positions in the log or the reason
  // of the refusal.
  void append(std::vector<Proposal> batch, Function<void(std::vector<Proposal>, raft::ProposeResult)> done);
  // Appends a command if this member is the leader of `term` (core P3).
  void append_in(raft::Term term, Blob command, RaftDriver::Proposed done);
  void append_in(raft::Term term, std::vector<Blob> commands, RaftDriver::Proposed done);
  // The same for remaining times that the state machine has computed from the applied entries. Leaves out the leases
  // that an entry after these may restart (core L3a). A refusal is ignored, because the next checkpoint follows.
  void append_checkpoint(raft::Term term, store::LeaseCheckpoint checkpoint);

  // Answers to the calls Forward and LogEnd of other members.
  void answer_forward(const peer::Call& call, peer::Responder respond);
  void answer_log_end(const peer::Call& call, peer::Responder respond) const;

 private:
  RaftDriver& driver_;
  ClusterClock& clock_;
  LeaderStats& stats_;
};

}  // namespace witan::node
