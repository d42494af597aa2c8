// ConsensusPort: the calls from the state's loop to consensus, through a Remote (core P4).
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

#include "core/node/calls.h"
#include "core/node/member_status.h"
#include "core/node/ports/member_calls.h"
#include "core/node/ports/proposal.h"
#include "core/raft/raft.h"
#include "core/store/command.h"
#include "foundation/base/blob.h"
#include "foundation/base/function.h"
#include "foundation/base/time.h"

namespace witan::node {

// The highest level that all members accept, and a member that accepts no higher one.
struct CommonLevel {
  uint32_t level = 0;
  MemberId member;
  bool is_silent = false;  // `member` has not been heard recently, so its program is unknown
  friend bool operator==(const CommonLevel&, const CommonLevel&) = default;
};

class ConsensusPort : public MemberCalls {
 public:
  // ---- Writes and reads
  // Appends the proposals on the leader, or forwards them to it. The state's loop receives the ProposalOutcomes.
  virtual void propose(std::vector<Proposal> proposals) = 0;
  // Proposes a command that only the leader of `term` may propose (core P3). Never forwarded; `done` gets the error.
  virtual void propose_in(raft::Term term, Blob command, Function<void(raft::ProposeResult)> done) = 0;
  // The same for several commands, of which all or none are appended.
  virtual void propose_all_in(raft::Term term, std::vector<Blob> commands,
                              Function<void(raft::ProposeResult)> done) = 0;
  virtual void propose_checkpoint(raft::Term term, store::LeaseCheckpoint checkpoint) = 0;
  // Returns the index that a linearizable read must wait for if it arrived before this call. On an error, call it
  // again.
  virtual void read_index(Function<void(Result<raft::Index>)> done) = 0;
  // Reports that all entries up to `index` are applied. `stamp` is the largest stamp among them.
  virtual void applied(raft::Index index, WallTime stamp) = 0;
  // Called once for each MemberProgress that the state has received.
  virtual void confirm_progress() = 0;
  // Checks the data directory now, and drops `task` if the directory is lost (core G5).
  virtual void unless_directory_is_lost(Task task) = 0;

  // ---- Members
  virtual void change_members(MemberChange change, Function<void(Result<ChangeResult>)> done) = 0;
  virtual void transfer_leadership(MemberId to, Function<void(Result<>)> done) = 0;
  // For operators. Returns nullopt if this member is not the leader.
  virtual void leader_stats(Function<void(std::optional<StateStats::Leader>)> done) = 0;
  // Returns the members' clocks, and the time that decides about expiry.
  virtual void clocks(Function<void(ClockReport)> done) = 0;
  // Returns the highest feature level that all members accept. For the leader only.
  virtual void common_level(Function<void(CommonLevel)> done) = 0;
  // Sets the first level that this member reports to the others.
  virtual void set_first_level(uint32_t level) = 0;

  // ---- The log
  // Runs `done` after the log up to `index` is on this member's own disk. A committed entry may not be there yet (core
  // S4).
  virtual void when_durable(raft::Index index, Task done) = 0;
  // Reads entries [from, to] from the log on disk, about `max_bytes` of them. Missing entries are left out.
  virtual void read_log(raft::Index from, raft::Index to, size_t max_bytes,
                        Function<void(std::vector<raft::Entry>)> done) = 0;
  // Reports that a durable snapshot covers the entries up to `index`. Entries that other members still need are kept.
  virtual void compact(raft::Index index) = 0;
};

}  // namespace witan::node
