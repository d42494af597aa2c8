// LeaderCalls: the open calls that only the leader of one term can answer: writes, reads and renewals of this member's
// clients. A silent leader answers none of them, so they end as soon as its successor is known, and not at their
// timeouts (core P2).
#pragma once

#include <cstdint>
#include <map>

#include "core/node/calls.h"
#include "core/raft/types.h"
#include "foundation/base/blob.h"
#include "foundation/base/function.h"
#include "foundation/base/result.h"

namespace witan::node {

class LeaderCalls {
 public:
  using Done = Function<void(Result<Blob>)>;

  struct Counts {
    size_t open = 0;
    uint64_t answered = 0;  // since the start
    uint64_t failed = 0;
  };

  // Returns the callback for a call that is sent in `term`. That is `done` itself for the other kinds of calls.
  Done track(CallKind kind, raft::Term term, Done done);
  // `term` has a leader. Ends the calls of earlier terms as Unknown, and ignores their later answers.
  void end_before(raft::Term term);

  // Counts the calls that carry writes to the leader, or ask for their fate.
  const Counts& forwards() const { return forwards_; }
  // Counts the calls for reads and leases.
  const Counts& questions() const { return questions_; }

 private:
  struct OpenCall {
    raft::Term term;
    Counts* counts = nullptr;
    Done done;
  };

  void finish(uint64_t id, Result<Blob> reply);

  std::map<uint64_t, OpenCall> open_;  // the terms rise with the ids
  uint64_t last_id_ = 0;
  Counts forwards_;
  Counts questions_;
};

}  // namespace witan::node
