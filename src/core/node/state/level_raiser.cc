#include "core/node/state/level_raiser.h"

#include "core/store/feature_level.h"

namespace witan::node {

void LevelRaiser::connect(const Remote<ConsensusPort>& consensus, Function<const store::Store&()> store) {
  consensus_ = &consensus;
  store_ = std::move(store);
}

void LevelRaiser::lead(raft::Term term) {
  term_ = term;
  busy_ = stated_ = false;
  run();
}

void LevelRaiser::stop_leading() {
  term_ = raft::Term(0);
  busy_ = false;
}

void LevelRaiser::marked() {
  stated_ = std::exchange(busy_, false) && !stated_;
  run();
}

void LevelRaiser::run() {
  if (!leading() || busy_ || store_().level() >= limit_) return;
  busy_ = true;
  consensus_->post(&ConsensusPort::common_level, [this, term = term_](CommonLevel common) {
    if (term == term_) propose(common);
  });
}

void LevelRaiser::propose(const CommonLevel& common) {
  const store::Store& store = store_();
  if (common.level <= store.level()) {
    busy_ = stated_ = false;
    return report_obstacle(common);
  }
  // A mark of the present level precedes every rise, because the first mark that a member finds must state the level of
  // the entries before it. Earlier marks are not enough, because the snapshots of the lowest levels omit them.
  const uint32_t level = stated_ ? common.level : store.level();
  consensus_->post(&ConsensusPort::propose_in, term_, store::encode_mark(level),
                   [this, term = term_](const raft::ProposeResult& appended) {
                     if (term == term_ && !appended) busy_ = false;
                   });
}

void LevelRaiser::report_obstacle(const CommonLevel& common) {
  if (std::exchange(reported_, common) == common) return;
  logger_.info("the feature level stays at {}, because member {} {}", store_().level(), common.member,
               common.is_silent ? "has not answered recently" : "runs the previous release or has --max-feature-level");
}

}  // namespace witan::node
