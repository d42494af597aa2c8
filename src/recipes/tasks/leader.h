// Leader: follows the state of a queue, and commits the steps of a Planner while its worker is the oldest one.
//
// The Planner makes all decisions, and this class does its I/O. A *step* is one conditional write. A *chore* is a step
// other than the assignment of a task. The *rule* is a program's own callback that selects workers.
#pragma once

#include <cstddef>
#include <memory>
#include <vector>

#include "client/connection/api.h"
#include "client/connection/backoff.h"
#include "client/connection/batcher.h"
#include "client/connection/range_follower.h"
#include "foundation/base/function.h"
#include "foundation/base/guard.h"
#include "foundation/env/once_per_turn.h"
#include "foundation/env/timer.h"
#include "recipes/tasks/keys.h"
#include "recipes/tasks/planner.h"

namespace witan::tasks {

// A program's own assignment rule. Must call the callback once, on the loop, with a choice for each task of the offer.
using AskRule = Function<void(Offer, Function<void(std::vector<Choice>)>)>;

// The references must outlive the leader.
struct LeaderOptions {
  Condition fence;  // of each write
  AskRule& rule;    // empty: the default
  const QueueClock& clock;
  FindZone find_zone = nullptr;
  // Runs each time that the servers refuse to let this client read or write the queue. The leader tries again after a
  // pause. Must not destroy the leader.
  Function<void(const Error&)> on_error;
};

// All calls and callbacks run on the loop of the Api.
class Leader {
 public:
  // `api` must outlive the leader.
  Leader(client::Api& api, const Keys& keys, LeaderOptions options);
  ~Leader();

 private:
  // Commits the steps that are due, and sets the timer for the next ones.
  void plan();
  // Reports the error of the follower, and reads the queue again.
  void on_unreadable(const Error& error);
  // Replaces the planner, and reads the queue again.
  void start_again();
  // Passes the offer to the rule, and its answer to the planner.
  void ask(Offer offer);
  // Sends the steps, and counts them in `undecided` until their answers arrive.
  void commit(std::vector<Step> steps, size_t& undecided);
  // Withdraws a step that has failed, so that the planner decides again after a pause.
  void on_written(const Subject& subject, const Result<Written>& written);

  client::Api& api_;
  const Keys keys_;
  LeaderOptions options_;
  std::unique_ptr<Planner> planner_;
  Batcher batcher_;         // uses the reserve of the quota
  Batcher tick_batcher_;    // does not, because ticks add tasks
  size_t assignments_ = 0;  // steps without an answer
  size_t chores_ = 0;       // likewise
  bool stale_ = false;      // the follower waits for restart()
  bool asking_ = false;
  bool paused_ = false;  // after a failed step, until timer_ fires
  client::Backoff backoff_;
  env::Timer timer_;
  env::OncePerTurn plan_;
  client::RangeFollower follower_;
  Guard guard_;
};

}  // namespace witan::tasks
