// DigestChecker: compares the states of the members (core S7). The leader requests the digest at one entry from all
// members, and takes the digest of the majority as correct. Runs on the state's loop.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <vector>

#include "core/node/ports/consensus_port.h"
#include "core/node/ports/remote.h"
#include "core/node/state/digests.h"
#include "core/peer/peer.h"
#include "foundation/base/function.h"
#include "foundation/base/log.h"
#include "foundation/base/time.h"

namespace witan::node {

class DigestChecker {
 public:
  // Actions of the state after a mismatch. All run on the state's loop.
  struct Actions {
    Task rebuild;                                                // this member is in the minority
    Function<void(MemberId to)> hand_over;                       // this member is in the minority and is the leader
    Function<void(const std::vector<MemberId>&)> raise_corrupt;  // there is no majority
  };

  DigestChecker(MemberId self, Duration patience, Actions actions, Logger logger);
  void connect(const Remote<ConsensusPort>& consensus) { consensus_ = &consensus; }

  // Called after every applied entry, in order.
  void applied(raft::Index index, const store::Digest& digest);
  // The state was replaced by another one, which is at `index`.
  void replaced(raft::Index index, const store::Digest& digest);

  // Starts a comparison, unless one is in progress. Called by the leader only.
  void compare(const raft::Configuration& configuration);
  void stop_leading();  // this member is no longer the leader
  void stop();

  // Calls from the leader.
  void answer_digest(peer::Call call, peer::Responder respond);
  void answer_rebuild(peer::Responder respond);

 private:
  struct Round {
    uint64_t number;
    raft::Index index;
    raft::Configuration configuration;
    std::vector<DigestReport> reports;
    size_t missing = 0;
  };

  void on_reply(uint64_t round, MemberId from, const Result<Blob>& reply);
  void finish_round();
  void request_rebuild(MemberId member);

  const MemberId self_;
  const Duration patience_;
  Actions actions_;
  Logger logger_;
  const Remote<ConsensusPort>* consensus_ = nullptr;

  DigestLog log_;
  std::multimap<raft::Index, peer::Responder> waiting_requests_;  // for entries that are not applied here yet
  std::optional<Round> round_;
  uint64_t last_round_ = 0;
  int splits_ = 0;  // consecutive comparisons without a majority
};

}  // namespace witan::node
