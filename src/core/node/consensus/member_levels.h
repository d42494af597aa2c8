// MemberLevels: the feature levels that the other members report in their raft messages (core C5). No I/O, no clock.
#pragma once

#include <cstdint>
#include <map>

#include "core/node/ports/consensus_port.h"
#include "core/raft/message.h"
#include "foundation/base/time.h"

namespace witan::node {

class MemberLevels {
 public:
  // A report counts for the time `validity`, because a member may restart with the previous release.
  MemberLevels(MemberId self, uint32_t own_limit, Duration validity)
      : self_(self), own_limit_(own_limit), validity_(validity) {}

  void heard(MemberId from, uint32_t limit, Instant now) { reports_[from] = {.limit = limit, .at = now}; }
  // Requires that this member is the leader, because only the leader receives messages from all members. Learners
  // count. A member that has never run does not count, so that a new cluster does not wait for its last founder. A
  // silent member counts with store::kMinFeatureLevel, because the handshake admits no program without that level.
  CommonLevel common(const raft::Configuration& configuration, Instant now) const;

 private:
  struct Report {
    uint32_t limit = 0;
    Instant at;
  };

  const MemberId self_;
  const uint32_t own_limit_;
  const Duration validity_;
  std::map<MemberId, Report> reports_;
};

}  // namespace witan::node
