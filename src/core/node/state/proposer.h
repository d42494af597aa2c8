// Proposer: takes the commands of this member's clients from their arrival to their outcome (core P1, P2). Sends them
// to consensus, and again if they are certainly not in the log. Runs on the state's loop.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "core/node/ports/client_port.h"
#include "core/node/ports/consensus_port.h"
#include "core/node/ports/proposal.h"
#include "core/node/ports/remote.h"
#include "core/node/state/lease_ends.h"
#include "core/node/state/pending_proposals.h"
#include "core/node/state/request_times.h"
#include "core/node/state/session_order.h"
#include "core/node/state/subscribers.h"
#include "core/store/store.h"
#include "foundation/base/function.h"
#include "foundation/base/time.h"
#include "foundation/env/loop.h"

namespace witan::node {

class Proposer final : public ProposalOutcomes {
 public:
  struct Options {
    MemberId self;
    uint64_t incarnation = 0;  // of this process
    Duration timeout;
    size_t max_pending = 0;  // further proposals are refused
    env::MemoryBudget memory;
  };
  // The references outlive the proposer.
  struct Parts {
    env::Loop& loop;
    const std::unique_ptr<store::Store>& store;  // a snapshot may replace the store
    Subscribers& subscribers;
    LeaseEnds& lease_ends;
    RequestTimes& times;
    Function<void(ClientId, ReadRequest)> serve;  // executes a read that has waited for a proposal
  };

  // `index` and `term` are those of the last applied entry.
  Proposer(const Options& options, Parts parts, raft::Index index, raft::Term term);
  void connect(const Remote<ConsensusPort>& consensus) { consensus_ = &consensus; }

  // ---- Clients
  // Accepts or refuses a proposal. `cost` decides about its turn.
  void propose(ClientId client, const Arrival& arrival, ProposalRequest&& request, size_t cost);
  // Sends the proposals whose turn has come. Call it after new proposals, and after outcomes.
  void send();
  WriteTurns& turns() { return turns_; }
  const WriteTurns& turns() const { return turns_; }
  // Takes `read` and returns true if the read must wait for the outcome of a proposal.
  bool hold_read(ClientId client, ReadRequest& read);

  // ---- Apply
  // True if a client of this process waits for the command.
  bool waits_for(const store::Origin& origin);
  // Delivers the reply to a command for which waits_for() is true.
  void reply(const store::Command& command, Done done);
  // See Caller::allows_late_reply. Requires waits_for().
  bool allows_late_reply(const store::Origin& origin) { return pending_.find(origin.request)->allows_late_reply; }
  // In place of reply(): returns the function that delivers the outcome later. The write keeps its turn until then.
  Function<void(Outcome)> postpone(const store::Command& command);
  // Call it for each applied entry, after reply().
  void applied(raft::Index index, raft::Term term);
  // A snapshot has replaced the state.
  void replaced(raft::Index index, raft::Term term);
  // The session was attached again, or has ended.
  void on_session(store::LeaseId session) { order_.forget(session); }

  // ---- Consensus
  void on_raft_status(const raft::Status& before, const raft::Status& now);
  void appended(std::vector<uint64_t> requests, raft::Accepted where) override;
  void refused(std::vector<Proposal> proposals, Error why) override;
  void unanswered(std::vector<Proposal> proposals, raft::Term term) override;
  void log_ends(raft::Term term, raft::Index last) override;
  void out_of_order(std::vector<uint64_t> requests) override;

  // Fails the proposals whose deadline is not after `due`. `serves`: see MemberProgress.
  void expire(Instant due, bool serves);
  // Sends the proposals that wait for a leader, if there is one. First fails those whose clients may have left.
  void send_held();
  // Fails all waiting proposals, and refuses later ones.
  void stop();

  // True below store::kMinFeatureLevel. Proposals are then treated as if there were no leader (core C5d).
  bool awaits_min_level() const;

  Instant leader_since() const { return leader_since_; }  // see View
  size_t pending() const { return pending_.size(); }
  uint64_t failed() const { return failed_; }  // since the start

 private:
  void refuse(ClientId client, ProposalRequest request, Refusal refusal, std::string why);
  // True if too many writes wait, and `sender` has at least its share of them.
  bool is_crowded_by(std::string_view sender) const;
  // Adds a proposal that has waited to the batch, unless the proposal must not be sent any more.
  void begin_turn(uint64_t request, const WriteTurns::Pass& pass);
  // Keeps the batch for send_held(). Ordered proposals fail instead, because they never wait for a leader.
  void hold_batch();
  // Removes a proposal, and returns its pass and its memory.
  std::optional<PendingProposals::PendingProposal> take(uint64_t request);
  void resolve(uint64_t request, Outcome outcome);
  void resolve_replaced(const std::vector<uint64_t>& requests);
  void end_earlier_terms();
  void fail_ordered();

  const Options options_;
  Parts parts_;
  const Remote<ConsensusPort>* consensus_ = nullptr;
  raft::Index applied_;
  raft::Term applied_term_;
  bool has_leader_ = false;
  Instant leader_since_;
  bool stopped_ = false;
  std::vector<Proposal> batch_;
  Instant batch_deadline_;
  PendingProposals pending_;
  WriteTurns turns_;
  size_t pending_bytes_ = 0;
  env::MemoryShare memory_{options_.memory, env::MemoryUse::Requests};  // pending_bytes_ at the last send()
  SessionOrder order_;
  uint64_t failed_ = 0;
};

}  // namespace witan::node
