// LogEndQuery: asks the leader for the end of its log after proposals got no answer (core P2a). Calls of one priority
// arrive in order, so the log then contains every forwarded proposal that the leader has received. The others will
// never be in the log.
#pragma once

#include <cstdint>
#include <optional>

#include "core/node/consensus/raft_driver.h"
#include "core/node/ports/member_calls.h"
#include "core/node/ports/proposal.h"
#include "core/node/ports/remote.h"
#include "foundation/base/blob.h"
#include "foundation/base/result.h"
#include "foundation/env/loop.h"

namespace witan::node {

class LogEndQuery {
 public:
  LogEndQuery(RaftDriver& driver, MemberCalls& calls, const Remote<ProposalOutcomes>& outcomes)
      : driver_(driver), calls_(calls), outcomes_(outcomes) {}
  ~LogEndQuery();

  // Proposals that were sent to the leader of `term` got no answer. Asks until that leader answers or is replaced.
  void unanswered(raft::Term term);
  // Asks the leader if its answer is needed. Called when raft's status has changed.
  void ask();

 private:
  void on_reply(uint64_t reports, const Result<Blob>& reply);

  RaftDriver& driver_;
  MemberCalls& calls_;
  const Remote<ProposalOutcomes> outcomes_;
  uint64_t reports_ = 0;  // number of calls of unanswered()
  // The term whose leader has not reported the end of its log since the last call of unanswered().
  std::optional<raft::Term> wanted_;
  bool asking_ = false;  // the leader is being asked, or will be when the timer fires
  env::TimerId retry_timer_ = 0;
};

}  // namespace witan::node
