// TaskQueueState: the state that the handles of one TaskQueue share.
#pragma once

#include <memory>
#include <string>
#include <utility>

#include "client/library/engine.h"
#include "client/library/session_state.h"
#include "recipes/tasks/keys.h"
#include "recipes/tasks/producer.h"
#include "witan/tasks.h"

namespace witan::library {

class TaskQueueState {
 public:
  TaskQueueState(const std::shared_ptr<Engine>& the_engine, std::shared_ptr<SessionState> the_session,
                 tasks::Keys the_keys, Duration the_ttl)
      : engine(the_engine), session(std::move(the_session)), keys(std::move(the_keys)),
        producer(engine, [keys = keys, timeout = engine->timeout()](
                             client::Api& api) { return std::make_unique<tasks::Producer>(api, keys, timeout); }),
        ttl(the_ttl) {}

  const std::shared_ptr<Engine> engine;
  const std::shared_ptr<SessionState> session;  // null: the queue was made from a Client
  const tasks::Keys keys;
  OnLoop<tasks::Producer> producer;
  const Duration ttl;  // of the leases of workers
};

// The time for which the lease of the attempt's worker is certainly valid, also after the end of the attempt.
Duration lease_time_of(const TaskAttempt& attempt);

// Keeps a task that times out assigned until its handler has returned. Called by a handler of work() that returns soon
// after its stop.
void retry_only_after_return(const TaskAttempt& attempt);

using SharedTaskQueue = std::shared_ptr<TaskQueueState>;

// Holds the queue until the call completes, because the producer's destructor would drop the call.
template <class T, class Start>
Call<T> producer_call(SharedTaskQueue state, Start start) {
  return [state = std::move(state), start = std::move(start)](client::Api&, Done<T> done) mutable {
    start(state->producer.object(),
          [state, done = std::move(done)](Result<T> result) mutable { done(std::move(result)); });
  };  // NOLINT(clang-analyzer-cplusplus.NewDeleteLeaks): the destructor of Function frees the closure
}

}  // namespace witan::library
