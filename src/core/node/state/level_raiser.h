// LevelRaiser: proposes the marks that raise the cluster's feature level, as soon as all members accept a higher level
// (core C5). Runs on the state's loop.
#pragma once

#include <cstdint>
#include <utility>

#include "core/node/ports/consensus_port.h"
#include "core/node/ports/remote.h"
#include "core/store/store.h"
#include "foundation/base/log.h"

namespace witan::node {

class LevelRaiser {
 public:
  // `limit` is the highest level that this member accepts.
  LevelRaiser(uint32_t limit, Logger logger) : limit_(limit), logger_(std::move(logger)) {}
  // `store` returns the present state.
  void connect(const Remote<ConsensusPort>& consensus, Function<const store::Store&()> store);

  // This member is the leader of `term`, and the state contains all entries of earlier leaders.
  void lead(raft::Term term);
  void stop_leading();
  // Begins the next step if one is possible. Called several times a second; does nothing on a follower.
  void run();
  // A mark was applied.
  void marked();
  bool leading() const { return term_ != raft::Term(0); }
  // True while this leader asks for the members' levels or waits for a mark.
  bool busy() const { return busy_; }

 private:
  void propose(const CommonLevel& common);
  void report_obstacle(const CommonLevel& common);

  const uint32_t limit_;
  Logger logger_;
  const Remote<ConsensusPort>* consensus_ = nullptr;
  Function<const store::Store&()> store_;
  raft::Term term_;  // 0: this member does not lead
  bool busy_ = false;
  bool stated_ = false;  // the last step was the mark of the present level
  CommonLevel reported_;
};

}  // namespace witan::node
