// LeaderStats: statistics since this member became leader, for operators who use ZooKeeper's tools.
#pragma once

#include <cstddef>
#include <vector>

#include "core/node/member_status.h"
#include "core/raft/raft.h"
#include "foundation/base/time.h"

namespace witan::node {

class LeaderStats {
 public:
  // This member became leader.
  void restart(Instant now);
  // The leader appended a proposal of this size.
  void appended(size_t bytes);
  // `followers` is the progress of all other members.
  StateStats::Leader report(Instant now, const raft::Configuration& configuration,
                            const std::vector<raft::Progress>& followers) const;

 private:
  StateStats::Leader proposals_;  // only the sizes of proposals are set
  Instant since_;
};

}  // namespace witan::node
