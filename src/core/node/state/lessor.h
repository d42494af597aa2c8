// Lessor: renews leases and reads their remaining time on any member through the leader (core L2). On the leader
// it also proposes expiries and checkpoints (core L3, P3). LeaseDeadlines keeps the deadlines.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <set>
#include <utility>
#include <vector>

#include "core/node/calls.h"
#include "core/node/client.h"
#include "core/node/ports/consensus_port.h"
#include "core/node/ports/remote.h"
#include "core/node/state/lease_deadlines.h"
#include "core/peer/peer.h"
#include "core/raft/raft.h"
#include "core/store/store.h"
#include "foundation/base/function.h"
#include "foundation/base/log.h"
#include "foundation/env/loop.h"
#include "foundation/env/once_per_turn.h"

namespace witan::node {

class ReadQueue;

class Lessor {
 public:
  // `session_allowance`: see LeaseDeadlines.
  Lessor(env::Loop& loop, Duration election, Duration session_allowance, ReadQueue& reads, Logger logger);
  ~Lessor();
  // `keys_of` returns the number of keys that the entry which ends a lease deletes.
  void connect(const Remote<ConsensusPort>& consensus, Function<size_t(store::LeaseId)> keys_of) {
    consensus_ = &consensus;
    keys_of_ = std::move(keys_of);
  }

  // Renews a lease, on any member. TTL 0: the lease does not exist.
  void renew(LeaseName lease, Function<void(Answer<LeaseRenewal>)> done);
  // Renews several leases. The TTLs are in the order of `leases`.
  void renew(std::vector<LeaseName> leases, Function<void(Answer<std::vector<int64_t>>)> done);
  // Returns the remaining time, without the keys.
  void time(LeaseName lease, Function<void(Answer<LeaseTime>)> done);

  // This member leads `term`, and its state contains all entries of earlier terms. Starts the deadlines (core L3).
  void lead(raft::Term term, const store::Store& store);
  void stop_leading();
  // Report the changes of leases by applied entries.
  void granted(const store::LeaseInfo& lease);
  void ended(store::LeaseId id);
  void checkpointed(store::LeaseId id, int64_t remaining_ms);
  // A revocation that the leader of `term` proposed has failed when it was applied.
  void end_failed(const store::LeaseRevoke& end, raft::Term term);

  // Answer calls of other members.
  void answer_renewals(peer::Call call, peer::Responder respond);
  void answer_time(peer::Call call, peer::Responder respond);

  void stop();
  // The number of renewals without an answer.
  size_t pending() const { return waiting_.size() + undecided_.size(); }

 private:
  // The leases of one call of renew().
  struct Report {
    void settle(size_t position, int64_t ttl_ms);
    void fail(const NotApplied& why);

    std::vector<LeaseName> leases;
    std::vector<int64_t> ttls;                          // in ms; 0: the lease does not exist
    size_t missing = 0;                                 // leases without a TTL yet
    Function<void(Answer<std::vector<int64_t>>)> done;  // null after the answer
  };
  using ReportPtr = std::shared_ptr<Report>;
  struct Renewal {
    ReportPtr report;
    size_t position = 0;
  };

  void flush();
  void renew_as_leader(std::vector<ReportPtr> batch);
  void renew_at_leader(std::vector<ReportPtr> batch);
  // Answers the renewal, or holds it in undecided_ until the outcome of a proposal is known.
  void renew_or_hold(Instant now, const ReportPtr& report, size_t position);
  void retry_undecided(store::LeaseId id);
  void reset_checkpoints();
  void fail_undecided(store::LeaseId id);
  void time_as_leader(LeaseName lease, Function<void(Answer<LeaseTime>)> done);
  // `due` is the time for which the timer was set.
  void on_timer(Instant due);
  void rearm();
  // Proposes the ends of some leases that had expired at `time`.
  void propose_ends(Instant time);

  env::Loop& loop_;
  const Duration election_;
  ReadQueue& reads_;
  Logger logger_;
  const Remote<ConsensusPort>* consensus_ = nullptr;
  Function<size_t(store::LeaseId)> keys_of_;
  LeaseDeadlines deadlines_;
  raft::Term term_;
  bool stopped_ = false;

  std::multiset<Instant> unconfirmed_;  // the arrivals of the renewals that wait for a quorum
  Instant next_checkpoints_;
  std::vector<ReportPtr> waiting_;  // renewals of this turn
  env::OncePerTurn flush_later_{loop_, [this] { flush(); }};
  std::multimap<store::LeaseId, Renewal> undecided_;  // until the revocation or the checkpoint reset is applied
  std::vector<store::LeaseId> resets_;                // leases whose checkpoints are reset in one command
  env::TimerId timer_ = 0;
};

}  // namespace witan::node
