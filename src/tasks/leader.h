// Leader: follows the state of a queue, and commits the steps of a Planner while its worker is the oldest one.
#pragma once

#include <cstddef>
#include <memory>
#include <vector>

#include "base/function.h"
#include "base/guard.h"
#include "base/result.h"
#include "client/api.h"
#include "client/backoff.h"
#include "client/batcher.h"
#include "client/range_follower.h"
#include "env/once_per_turn.h"
#include "env/timer.h"
#include "tasks/keys.h"
#include "tasks/planner.h"

namespace witan::tasks {

// A program's own assignment rule. Must call the callback once, on the loop, with a choice for each task of the offer.
using AskRule = Function<void(Offer, Function<void(std::vector<Choice>)>)>;

// All calls and callbacks run on the loop of the Api.
class Leader {
 public:
  // Each write is conditional on `fence`. `api` and `rule` must outlive the leader; an empty `rule` selects the
  // default. `on_error` runs if the servers refuse to let this client read the queue, and must not destroy the leader.
  Leader(client::Api& api, const Keys& keys, Condition fence, AskRule& rule, Function<void(const Error&)> on_error);
  ~Leader();
  Leader(const Leader&) = delete;
  Leader& operator=(const Leader&) = delete;

 private:
  void plan();
  void start_again();
  void ask(Offer offer);
  void commit(std::vector<Step> steps, size_t& undecided);
  void on_written(const Subject& subject, const Result<Written>& written);

  client::Api& api_;
  const Keys keys_;
  const Condition fence_;
  AskRule& rule_;
  std::unique_ptr<Planner> planner_;
  Batcher batcher_;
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
