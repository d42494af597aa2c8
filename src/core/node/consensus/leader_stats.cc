#include "core/node/consensus/leader_stats.h"

#include <algorithm>
#include <cstdint>

namespace witan::node {

void LeaderStats::restart(Instant now) {
  since_ = now;
  proposals_ = {};
}

void LeaderStats::appended(size_t bytes) {
  const auto size = static_cast<int64_t>(bytes);
  proposals_.last_proposal = size;
  proposals_.min_proposal = proposals_.min_proposal < 0 ? size : std::min(proposals_.min_proposal, size);
  proposals_.max_proposal = std::max(proposals_.max_proposal, size);
}

StateStats::Leader LeaderStats::report(Instant now, const raft::Configuration& configuration,
                                       const std::vector<raft::Progress>& followers) const {
  StateStats::Leader out = proposals_;
  out.since = now - since_;
  for (const raft::Progress& peer : followers) {
    if (!peer.recently_active) continue;
    if (configuration.is_learner(peer.id)) {
      out.synced_learners += peer.snapshotting ? 0 : 1;
      continue;
    }
    ++out.followers;
    out.synced_followers += peer.snapshotting ? 0 : 1;
  }
  return out;
}

}  // namespace witan::node
