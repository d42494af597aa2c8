// BarrierWait: waits until a barrier is open, or until the round of a double barrier has ended.
#pragma once

#include <cstddef>
#include <memory>
#include <optional>
#include <string>

#include "client/connection/backoff.h"
#include "client/connection/messages.h"
#include "client/connection/queue.h"
#include "client/connection/session.h"
#include "client/connection/synchronization/queue_rule.h"
#include "client/connection/watch.h"
#include "foundation/base/function.h"
#include "foundation/base/guard.h"
#include "foundation/base/time.h"
#include "foundation/env/loop.h"

namespace witan::client {

// A participant's place in a round, from double_barrier_rule().
struct RoundPlace {
  Place place;
  size_t count = 0;
  Error lost;  // the result if the place is lost
};

// Watches one key that is in the way, and reads the keys at the revision at which that key changed. A slow waiter
// therefore notices a short opening, and all participants judge their round by the same revision. After a compaction of
// that revision, or the loss of the lease, the wait reads the present keys.
//
// All calls and callbacks run on the loop of the session, which must outlive the wait. `done` runs once and may destroy
// the wait. The destructor cancels the wait. With a limit in the past, the wait is only for servers. Errors:
//   Timeout      `limit` has passed
//   Refused      a key is foreign or has no lease
//   Unavailable  the session was closed
//   others       as returned by the server
class BarrierWait {
 public:
  // Waits for a revision without a place of barrier_rule().
  BarrierWait(Session& session, const std::string& name, Instant limit, Function<void(Result<>)> done);
  // Marks the place as left, and waits until each other place of the round is marked or deleted. May be repeated after
  // a Timeout. The caller then releases the place. Further errors:
  //   Refused  the round has ended, but a place was deleted before
  //   Unknown  the round has ended, but a compaction hides whether a place was deleted before
  BarrierWait(Session& session, const std::string& name, RoundPlace round, Instant limit,
              Function<void(Result<>)> done);
  ~BarrierWait();
  BarrierWait(const BarrierWait&) = delete;
  BarrierWait& operator=(const BarrierWait&) = delete;

 private:
  void begin(Instant limit);
  void on_lost();
  void mark();
  void on_marked(const TxnResponse& response);
  void read();
  void on_read(const RangeResponse& response);
  Result<> outcome(const RangeResponse& response) const;
  void watch(const std::string& key);
  void read_present();
  void on_error(const Error& error, void (BarrierWait::*step)());
  void begin_step();
  void time_out(bool saw_obstacle);
  void end(Result<> result);

  Session& session_;
  const KeyFamily family_;
  const std::optional<RoundPlace> round_;  // empty: waits for a barrier
  Function<void(Result<>)> done_;
  bool patient_ = true;    // false: fails instead of waiting for others
  bool skipped_ = false;   // revisions were left out
  Revision revision_ = 0;  // of the next read; 0: the present one
  Session::ListenerId listener_ = 0;
  env::TimerId limit_timer_ = 0;
  env::TimerId timer_ = 0;
  std::unique_ptr<Watch> watch_;
  std::optional<Error> refusal_;  // of the last request, if the wait continues after it
  Backoff backoff_;
  std::optional<Guard> step_;  // replaced by each step, which disables the callbacks of the step before
};

}  // namespace witan::client
