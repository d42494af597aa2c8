// ReadQueue: linearizable reads. Reads share one request for a read index (a round), and then wait until the state has
// applied this index (Raft thesis 6.4). A read that arrives during a round waits for the next one, because only a round
// that began after the read can confirm it.
//
// The next round usually starts when the present round has ended. Far from the leader, a read would then take up to two
// round trips, so long rounds overlap (core R2).
#pragma once

#include <cstdint>
#include <map>
#include <vector>

#include "core/node/client.h"
#include "core/node/ports/consensus_port.h"
#include "core/node/ports/remote.h"
#include "core/raft/types.h"
#include "foundation/base/function.h"
#include "foundation/base/time.h"
#include "foundation/env/loop.h"
#include "foundation/env/once_per_turn.h"

namespace witan::node {

class ReadQueue {
 public:
  // Called when the state contains everything that was acknowledged before the read, or with an error if this cannot be
  // confirmed.
  using Ready = Function<void(Answer<raft::Index>)>;

  // `timeout`: a read fails if no leader confirms it in this time. `retry`: time before a failed round is repeated.
  ReadQueue(env::Loop& loop, Duration timeout, Duration retry);
  ~ReadQueue();
  void connect(const Remote<ConsensusPort>& consensus) { consensus_ = &consensus; }

  // Adds a read to the next round.
  void confirm(Ready ready);
  // The state has applied `index`. Runs the reads that waited for it, in order (core F1).
  void applied(raft::Index index);
  // There is a leader (again). A round that failed is repeated at once.
  void leader_known();
  // Fails the reads whose deadline has passed, with Refusal::Timeout.
  void expire(Instant now);
  // Fails all pending reads with Refusal::Stopping.
  void stop();
  bool empty() const { return waiting_.empty() && in_round_.empty() && confirmed_.empty(); }

 private:
  struct PendingRead {
    Ready ready;
    Instant deadline;
    uint64_t round = 0;  // in in_round_: the first round that can confirm the read
  };
  struct Round {
    uint64_t number = 0;
    Instant began;
  };

  // Whether the rounds in progress leave room for another round.
  bool has_room() const;
  // Starts a round for the waiting reads, now or after the pause between overlapping rounds. Does nothing without room.
  void start_round();
  void on_round(Round round, const Result<raft::Index>& index);
  // Abandons all rounds in progress, and repeats their reads after `retry`.
  void retry_later();
  static void refuse(std::vector<PendingRead>& reads, Refusal refusal, const char* message);

  env::Loop& loop_;
  const Duration timeout_;
  const Duration retry_;
  const Remote<ConsensusPort>* consensus_ = nullptr;
  raft::Index applied_;
  std::vector<PendingRead> waiting_;                                // for the next round
  std::vector<PendingRead> in_round_;                               // in the rounds in progress, sorted by round
  std::multimap<raft::Index, std::vector<PendingRead>> confirmed_;  // wait until their index is applied
  Round newest_;
  uint64_t ended_ = 0;     // the rounds in (ended_, newest_.number] are in progress
  Duration round_time_{};  // of the last round that succeeded
  env::TimerId overlap_timer_ = 0;
  env::OncePerTurn start_later_{loop_, [this] { start_round(); }};  // all reads of a turn share the round
  env::TimerId retry_timer_ = 0;
};

}  // namespace witan::node
