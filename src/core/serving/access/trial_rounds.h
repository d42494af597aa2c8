// TrialRounds: visits the connections of an API again and again during a trial of access control. A client that only
// watches or holds a lock sends no request that the trial could judge, and would still suffer from the switch.
#pragma once

#include <cstdint>
#include <vector>

#include "foundation/base/function.h"
#include "foundation/env/timer.h"
#include "foundation/env/turns.h"

namespace witan::api {

class TrialRounds {
 public:
  // The rounds post one message for each finding, so a connection with many watches reports only its first findings.
  static constexpr size_t kMaxFindingsOfConnection = 16;

  using ListConnections = Function<std::vector<uint32_t>()>;
  // `try_out` may get the id of a connection that has ended since the list was made.
  TrialRounds(env::Loop& loop, ListConnections list, Function<void(uint32_t)> try_out);

  // Must be called after each change of the tables. Outside a trial, this object has no timer and no work.
  void set_running(bool running);

 private:
  // Lists the connections, and visits them in slices.
  void begin_round();
  // Returns true after the last connection of the round, and then schedules the next round.
  bool visit_slice();

  ListConnections list_;
  Function<void(uint32_t)> try_out_;
  bool running_ = false;
  std::vector<uint32_t> unvisited_;
  env::Timer pause_;
  env::Turns turns_;
};

}  // namespace witan::api
