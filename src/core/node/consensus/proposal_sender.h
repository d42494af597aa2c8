// ProposalSender: brings this member's proposals into the log of the leader, in one batch for each turn of the loop.
// The leader appends them to its own log; other members forward them to the leader. The state machine receives the
// outcomes (core P2).
#pragma once

#include <cstdint>
#include <vector>

#include "core/node/consensus/log_end_query.h"
#include "core/node/consensus/proposal_appender.h"
#include "core/node/consensus/raft_driver.h"
#include "core/node/ports/member_calls.h"
#include "core/node/ports/proposal.h"
#include "core/node/ports/remote.h"
#include "foundation/base/blob.h"
#include "foundation/base/result.h"
#include "foundation/env/once_per_turn.h"

namespace witan::node {

class ProposalSender {
 public:
  ProposalSender(RaftDriver& driver, MemberCalls& calls, ProposalAppender& appender,
                 const Remote<ProposalOutcomes>& outcomes)
      : driver_(driver), calls_(calls), appender_(appender), outcomes_(outcomes), log_end_(driver, calls, outcomes) {}

  void propose(std::vector<Proposal> proposals);
  void on_raft_status(const raft::Status& before, const raft::Status& now);

 private:
  void flush();
  void drop_out_of_order(std::vector<Proposal>& batch);
  void append(std::vector<Proposal> batch);
  void forward(std::vector<Proposal> batch);
  void on_forwarded(std::vector<Proposal> batch, raft::Term term, Result<Blob> reply);
  void refuse(std::vector<Proposal> proposals, Error why);
  void report_unanswered(std::vector<Proposal> proposals, raft::Term term);

  RaftDriver& driver_;
  MemberCalls& calls_;
  ProposalAppender& appender_;
  const Remote<ProposalOutcomes> outcomes_;
  LogEndQuery log_end_;
  std::vector<Proposal> waiting_;  // of this turn
  uint64_t order_epoch_ = 1;       // see Proposal::order_epoch
  env::OncePerTurn flush_later_{driver_.loop(), [this] { flush(); }};
};

}  // namespace witan::node
