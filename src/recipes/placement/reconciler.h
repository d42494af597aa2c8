// Reconciler: the work of a leading controller. Follows all keys of the placement, and commits the board's steps.
//
// The Board makes all decisions, and this class does its I/O: the watch, the timers, the calls of the planner, and the
// retries. A *step* is one conditional write with the next orders for the replicas of one partition.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <utility>
#include <vector>

#include "client/connection/api.h"
#include "client/connection/backoff.h"
#include "client/connection/batcher.h"
#include "client/connection/queue.h"
#include "client/connection/range_follower.h"
#include "foundation/base/function.h"
#include "foundation/base/guard.h"
#include "foundation/env/once_per_turn.h"
#include "foundation/env/timer.h"
#include "recipes/placement/board.h"
#include "recipes/placement/controller.h"

namespace witan::placement {

// Each write commits only while the controller's key exists and the definition is unchanged. All calls and callbacks
// run on the loop of the Api.
class Reconciler {
 public:
  struct Basis {
    Keys keys;
    Definition definition;
    client::Place place;  // in the election
    ControllerOptions options;
  };
  // `on_end` gets no error if a new reconciler can go on: the key is lost, or the history was compacted. It runs in a
  // turn of its own, and must destroy the reconciler. `api` and `handlers` must outlive the reconciler.
  Reconciler(client::Api& api, Basis basis, ControllerHandlers& handlers, Function<void(Result<>)> on_end);
  ~Reconciler();

 private:
  void on_change(const client::Event& change);
  // Posts on_end_, once.
  void end(Result<> result);
  // One round: reviews the participants, examines a slice of the partitions, commits steps, and starts a due plan.
  void work();
  // Maintains awaits_since_, and the timer that ends the wait for a quick plan.
  void time_plan();
  // Returns whether the comparison of versions is being switched on.
  bool switches_comparison_on();
  // Sends a fenced write. `step` has the partition and the number of a Step; none for other writes.
  void commit(client::Write write, std::optional<std::pair<PartitionId, uint64_t>> step);
  // Begins a pause, or ends the work after a lasting error.
  void on_failure(const Result<client::Written>& written);
  // Ends the pause: the board derives the failed writes again.
  void retry();
  // Passes a job to the planner. After a failure, the present layout stays until the next attempt.
  void begin_plan();
  // Writes record_ to the controller's key, if the key differs.
  void publish();

  client::Api& api_;
  const Basis basis_;
  ControllerHandlers& handlers_;
  Function<void(Result<>)> on_end_;
  bool ended_ = false;
  Board board_;

  size_t undecided_ = 0;                                  // writes without a result
  std::vector<std::pair<PartitionId, uint64_t>> failed_;  // steps that wait for retry()
  enum class Pause : uint8_t {
    None,
    UntilChange,           // the last failure was a refusal, so the next change is worth a retry, and other steps go on
    AllSteps,              // after an error such as a full quota, which other steps would get, too
  } pause_ = Pause::None;  // retry_ runs during a pause
  std::optional<Instant> awaits_since_;  // while Board::awaits_plan()
  ControllerRecord record_;
  std::optional<ControllerRecord> published_;  // the last write of the controller's key
  Revision record_modified_ = 0;               // of the controller's key; 0: the key is lost
  Revision published_over_ = 0;  // record_modified_ at the last write, so that the write is not sent twice
  Revision switched_over_ = 0;   // the mod revision of the definition that a write is about to replace

  client::Backoff backoff_;
  client::Batcher batcher_;
  env::Timer review_;
  env::Timer retry_;
  env::Timer replan_;
  env::Timer patience_;  // for a quick plan
  env::OncePerTurn work_;
  client::RangeFollower follower_;
  Guard guard_;
};

}  // namespace witan::placement
