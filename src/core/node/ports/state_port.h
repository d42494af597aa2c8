// StatePort: the calls from consensus to the state's loop, through a Remote (core P4).
#pragma once

#include <cstdint>
#include <vector>

#include "core/node/ports/proposal.h"
#include "core/node/ports/remote.h"
#include "core/peer/peer.h"
#include "core/raft/raft.h"
#include "foundation/base/member_id.h"

namespace witan::node {

class StatePort {
 public:
  virtual ~StatePort() = default;
  // Committed entries to apply, in order, each once.
  virtual void committed(std::vector<raft::Entry> entries) = 0;
  // Replaces the state by a received snapshot. The entries after the snapshot follow.
  virtual void install(raft::SnapshotMeta meta) = 0;
  // Writes a snapshot as soon as the state is newer than the last one.
  virtual void snapshot_soon() = 0;
  virtual void on_raft_status(const raft::Status& raft_status) = 0;
  // `configuration` was appended to the log. It is committed when its entry is applied.
  virtual void on_configuration(const raft::Configuration& configuration) = 0;
  // Another member applies the entries before the first mark at `level` (core C5b).
  virtual void on_first_level(uint32_t level) = 0;
  // A call of another member that the state answers.
  virtual void on_call(MemberId from, peer::Call call, peer::Responder respond) = 0;
  // The member cannot continue, for example after a disk error. The process must end with this message.
  virtual void fatal(Error error) = 0;
};

// The two receivers on the state's loop. Calls through both keep their order.
struct StateRemotes {
  Remote<StatePort> state;
  Remote<ProposalOutcomes> outcomes;
};

}  // namespace witan::node
