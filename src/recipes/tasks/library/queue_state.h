// TaskQueueState: the state that the handles of one TaskQueue share.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <utility>

#include "client/library/engine.h"
#include "client/library/session_state.h"
#include "recipes/tasks/keys.h"
#include "recipes/tasks/producer.h"
#include "witan/tasks.h"

namespace witan::library {

// The settings of TaskQueue::work() that are not in WorkOptions, whose layout is fixed. The functions may be null.
struct WorkSettings {
  std::shared_ptr<const std::function<void()>> on_start;
  std::shared_ptr<const std::function<void(const Result<>&)>> on_hang;
  int spare_threads = 0;
  bool has_patient_stop = false;
};

class TaskQueueState {
 public:
  TaskQueueState(const std::shared_ptr<Engine>& the_engine, std::shared_ptr<SessionState> the_session,
                 tasks::Keys the_keys)
      : engine(the_engine), session(std::move(the_session)), keys(std::move(the_keys)),
        producer(engine, [keys = keys, timeout = engine->timeout()](client::Api& api) {
          return std::make_unique<tasks::Producer>(api, keys, timeout);
        }) {}

  const std::shared_ptr<Engine> engine;
  const std::shared_ptr<SessionState> session;  // null: the queue was made from a Client
  const tasks::Keys keys;
  OnLoop<tasks::Producer> producer;
  WorkSettings work;  // set before the state is shared
};

// The time of boot_now() at which the attempt times out.
Instant timeout_of(const TaskAttempt& attempt);

// Keeps a task that times out assigned until its handler has returned. Called by a handler of work() that returns soon
// after its stop.
void retry_only_after_return(const TaskAttempt& attempt);

// Stores `text` as the error of the task, if the handler then succeeds. Called on the thread of the handler.
void set_warning(const TaskAttempt& attempt, std::string text);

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
