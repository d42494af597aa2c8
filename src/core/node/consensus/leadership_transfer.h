// LeadershipTransfer: transfers leadership to another member (thesis 3.10), for an operator or before this member
// stops.
#pragma once

#include <optional>

#include "core/node/consensus/raft_driver.h"
#include "foundation/base/function.h"
#include "foundation/base/result.h"
#include "foundation/base/time.h"
#include "foundation/env/loop.h"

namespace witan::node {

class LeadershipTransfer {
 public:
  explicit LeadershipTransfer(RaftDriver& driver) : driver_(driver) {}
  ~LeadershipTransfer();

  // Errors: NotLeader; Invalid: `to` is not a voter; Refused: another transfer is under way; Timeout; those of
  // raft::Output::transfer_refused.
  void transfer(MemberId to, Function<void(Result<>)> done);
  // Transfers leadership to any voter if this member is the leader, then calls `done`, after `patience` at the latest.
  void retire(Duration patience, Task done);

  void on_raft_status(const raft::Status& before, const raft::Status& now);
  // Raft could not begin the transfer.
  void on_refused(Error why);

 private:
  struct PendingTransfer {
    MemberId to;
    env::TimerId timeout = 0;
    Function<void(Result<>)> done;
  };

  void finish(Result<> result);
  void finish_retiring();

  RaftDriver& driver_;
  std::optional<PendingTransfer> transfer_;
  Task on_retired_;
};

}  // namespace witan::node
