// Proposal: a command on its way from the state machine to consensus, and its possible outcomes.
#pragma once

#include <cstdint>
#include <vector>

#include "core/raft/raft.h"
#include "core/store/command.h"
#include "foundation/base/blob.h"
#include "foundation/base/function.h"
#include "foundation/base/result.h"

namespace witan::node {

// A command to be appended to the log. `request` is the state machine's id of it; 0: nothing waits for its outcome.
struct Proposal {
  uint64_t request = 0;
  Blob command;
  // Keeps the commands of a session in order (core L5d): the epoch in which the command was created; 0: unordered.
  // ProposalSender sends an ordered command only in its own epoch, so that the command cannot overtake a lost one. A
  // new epoch begins with every event that may have lost a command: unanswered(), refused(), and a new leader or term
  // in on_raft_status(). ProposalSender and SessionOrder both count the epochs.
  uint64_t order_epoch = 0;
};

// Receives the results of ConsensusPort::propose(). pending_proposals.h describes the states of a proposal.
class ProposalOutcomes {
 public:
  virtual ~ProposalOutcomes() = default;
  // The proposals were appended to the log at `where`.
  virtual void appended(std::vector<uint64_t> requests, raft::Accepted where) = 0;
  // The proposals are certainly not in the log (core P2).
  virtual void refused(std::vector<Proposal> proposals, Error why) = 0;
  // The proposals were sent to the leader of `term` and got no answer. They are applied before the first entry of a
  // later term, or never.
  virtual void unanswered(std::vector<Proposal> proposals, raft::Term term) = 0;
  // All proposals that the leader of `term` left unanswered before this call are at or before `last` in its log, or
  // never in it (core P2a).
  virtual void log_ends(raft::Term term, raft::Index last) = 0;
  // The proposals were not sent, because an earlier command of their session may have been lost (see
  // Proposal::order_epoch).
  virtual void out_of_order(std::vector<uint64_t> requests) = 0;
};

// Proposes a command that only the leader of the present term may propose (core P3). `done` receives whether the
// command was appended to the log. An appended command may still be lost if the leader changes.
using ProposeAsLeader = Function<void(const store::Body& body, Function<void(bool appended)> done)>;

}  // namespace witan::node
