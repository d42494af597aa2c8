// LeaseEnds: ends of leases that own more keys than one entry deletes (core L4b). The leader proposes cleanups until
// all keys are deleted. Every member holds the answers to its own clients until then (core L4e). Runs on the state's
// loop.
#pragma once

#include <cstddef>
#include <map>
#include <utility>
#include <vector>

#include "core/node/ports/proposal.h"
#include "core/node/state/subscribers.h"
#include "core/store/store.h"
#include "foundation/base/time.h"
#include "foundation/env/loop.h"

namespace witan::node {

class LeaseEnds {
 public:
  // An answer fails if no cleanup of its lease was applied within `patience`.
  LeaseEnds(env::Loop& loop, Duration patience, Subscribers& subscribers, ProposeAsLeader propose)
      : loop_(loop), patience_(patience), subscribers_(subscribers), propose_(std::move(propose)) {}

  // Holds the answer to a client until the keys of the ending lease are deleted.
  void hold(store::LeaseId lease, ClientId client, Function<void(Outcome)> done, Done answer);
  // Sends the answers whose leases own no keys any more.
  void answer_ended(const store::Store& store);
  // A cleanup of `lease` was applied, with or without success. Sends answers like answer_ended().
  void cleaned_up(const store::Store& store, store::LeaseId lease, bool success);
  // Fails the answers whose deadline is not after `until`, and returns their number.
  size_t fail(Unknown::Why why, Instant until);

  // The following are called on the leader only.
  // Proposes the next cleanup. Does nothing if a cleanup is on its way, or if no lease is ending.
  void propose_cleanup(const store::Store& store);
  // The last proposed cleanup was applied, or this member has become leader in a new term.
  void allow_next_cleanup() { proposed_ = false; }

  // The number of leases with held answers.
  size_t size() const { return ends_.size(); }

 private:
  struct HeldAnswer {
    ClientId client = 0;
    Function<void(Outcome)> done;
    Done answer;
  };
  struct End {
    std::vector<HeldAnswer> answers;
    Instant deadline;  // extended by every cleanup
  };

  env::Loop& loop_;
  const Duration patience_;
  Subscribers& subscribers_;
  ProposeAsLeader propose_;
  std::map<store::LeaseId, End> ends_;
  bool proposed_ = false;      // a cleanup is on its way through the log
  store::LeaseId last_lease_;  // of the last proposed cleanup
  Instant next_cleanup_;
};

}  // namespace witan::node
