// Worker: takes part in a queue. Registers, starts the tasks that are assigned to it, commits their outcomes, and leads
// the queue while its registration is the oldest one.
#pragma once

#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "client/connection/session.h"
#include "foundation/base/function.h"
#include "foundation/env/timer.h"
#include "recipes/tasks/attempts.h"
#include "recipes/tasks/claim.h"
#include "recipes/tasks/keys.h"
#include "recipes/tasks/leader.h"
#include "recipes/tasks/registration.h"
#include "recipes/tasks/worker_context.h"

namespace witan::tasks {

// attempts.h says when a handler is *stuck*, and when it *hangs*.
//
// All calls and callbacks run on the loop of the session. Callbacks must not call or destroy the worker.
class Worker {
 public:
  using RunId = Attempts::RunId;  // identifies a call of the handler; never reused
  struct Handlers {
    // Starts the handler, which must end with finish(). No more handlers run than the capacity and the spares allow.
    Function<void(RunId, const Claim&, std::string data)> on_run;
    Function<void(RunId)> on_interrupt;  // the worker stops; the handler can still complete the task
    Function<void(RunId)> on_lost;       // the claim has ended, timed out or lost its lease while the handler runs
    // The last callback, after stop() or after an error (client::Resumption). Only abandoned handlers still run.
    Function<void(Result<>)> on_end;
    AskRule rule = nullptr;
    Task on_start = nullptr;  // runs once, when the worker has read its own registration
    // If set, the worker ends without the handlers that hang, and calls this function first. A handler that hangs also
    // stops such a worker, with Timeout, once the other handlers have returned.
    Task on_abandon = nullptr;
  };

  // `session` must outlive the worker.
  Worker(client::Session& session, Keys keys, const WorkerOptions& options, Handlers handlers);
  // Deletes the registration in the background. The leader then treats unfinished attempts as crashed.
  ~Worker();

  // The handler has returned. The outcome is dropped if the claim has ended.
  void finish(RunId id, Outcome outcome) { attempts_.finish(id, std::move(outcome)); }
  // Gives the task back without spending the attempt. Ignores a claim that has ended.
  void release(RunId id) { attempts_.release(id); }
  // After a timeout, keeps the task assigned until this handler has returned. Ignores a claim that has ended.
  void await_return(RunId id) { attempts_.await_return(id); }
  // Takes no more tasks, gives back the tasks that have not started, and waits for the handlers.
  void stop();
  bool leads() const { return registration_.leads(); }

 private:
  // The steps of a worker that stops, in their order. wind_down() explains them.
  enum class Stage : uint8_t {
    Working,
    Stopping,  // the registration does not show the stop yet
    Sweeping,
    Swept,  // the worker knows all of its assignments, and gets no more
    Leaving,
    Ended,
  };

  // Ends a new worker whose session gets no lease because of a quota. The session itself would keep asking.
  void await_first_lease();
  void on_lease_lost(LeaseId lease);
  // Lets the session revoke the lost leases whose assignments the worker no longer needs.
  void release_lost_leases();
  void on_error(const Error& error);
  void reconcile();
  Readiness readiness() const;
  // Reports the handlers that hang, and finds the moment to abandon them. Repeats itself while a handler is stuck.
  void review_stuck();

  bool is_stopping() const { return stage_ != Stage::Working; }
  // Moves on to `stage`, which is Sweeping or later, unless the worker is further already.
  void reach(Stage stage);
  // Ends all claims, and stops waiting for the handlers.
  void abandon();
  // Stops the worker, which then ends with `error`.
  void abort(const Error& error);
  void wind_down();
  void sweep();
  // Ends the worker when WorkerOptions::timeout has passed, whatever the servers do.
  void limit_last_writes();
  void end(Result<> result);

  WorkerContext context_;
  const client::Session::ListenerId listener_;
  Function<void(Result<>)> on_end_;
  Task on_abandon_;
  Registration registration_;
  Attempts attempts_;

  std::vector<LeaseId> lost_leases_;  // the worker has postponed their revocation
  bool drains_ = false;               // takes no tasks, so that only hanging handlers remain
  bool has_abandoned_ = false;
  env::Timer review_timer_;

  Stage stage_ = Stage::Working;
  bool has_limit_ = false;  // stop_timer_ limits the last writes
  Result<> result_;         // the error that has caused the stop; no error before a stop, and after stop()
  env::Timer stop_timer_;
};

}  // namespace witan::tasks
