// SnapshotPort: sends and receives snapshot files for consensus. SnapshotTransfer implements it.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>

#include "core/peer/peer.h"
#include "core/raft/types.h"
#include "foundation/base/function.h"
#include "foundation/base/member_id.h"

namespace witan::node {

class SnapshotPort {
 public:
  virtual ~SnapshotPort() = default;
  // Sends the newest snapshot to a member whose next entries are no longer in the log.
  virtual void send_newest(MemberId to, raft::Term term, Function<void(bool delivered)> done) = 0;
  virtual std::unique_ptr<peer::SnapshotSink> receive(MemberId from, raft::Term term, raft::SnapshotMeta meta,
                                                      uint64_t size) = 0;
  // The lowest index from which a member that is receiving a snapshot will continue. Entries after this index should
  // stay in the log. Called once for each cut of the log; see LogHold.
  virtual std::optional<raft::Index> needed_after(Instant now) = 0;
};

}  // namespace witan::node
