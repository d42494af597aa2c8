// Worker: takes part in a queue. Registers, starts the tasks that are assigned to it, commits their outcomes, and leads
// the queue while its registration is the oldest one.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "client/connection/backoff.h"
#include "client/connection/batcher.h"
#include "client/connection/cache.h"
#include "client/connection/queue.h"
#include "client/connection/resumption.h"
#include "client/connection/session.h"
#include "foundation/base/function.h"
#include "foundation/base/guard.h"
#include "foundation/base/time.h"
#include "foundation/env/once_per_turn.h"
#include "foundation/env/timer.h"
#include "recipes/tasks/keys.h"
#include "recipes/tasks/leader.h"
#include "recipes/tasks/records.h"

namespace witan::tasks {

// One attempt of a task. The create revision of the place is the fencing token.
struct Claim {
  std::string id;
  Record record;
  client::Place place;  // the assignment
};

// The write that ends a claim with a result.
Write completion(const Keys& keys, const Claim& claim, std::string result, WallTime now);

struct Outcome {
  enum class Kind : uint8_t {
    Done,
    Failed,    // spends the attempt, unless the worker stops
    Hopeless,  // fails the task without further attempts
  };
  Kind kind = Kind::Done;
  std::string text{};                   // the result or the error
  std::optional<milliseconds> pause{};  // after Failed, in place of the backoff
  bool may_precede_stop = false;        // after Failed: the cause can be a signal that will also stop the worker
  std::string warning{};                // after Done: is stored as the error of the task
};

struct WorkerOptions {
  uint64_t random = 0;            // differs between all workers
  WorkerRecord record{};          // must pass check()
  Duration grace{};               // between stop() and the interruption of the handlers
  Duration timeout = seconds(5);  // for the last writes of a worker that stops
  FindZone find_zone = nullptr;   // null: the worker knows no time zone
  int64_t spares = 0;             // handlers beyond the capacity, which run in place of stuck ones
  bool has_patient_stop = false;  // the end of the grace makes no handler hang
};

// A handler is *stuck* if it ignores the end of its attempt. A handler *hangs* if it also outlasts the timeout of its
// task, or the grace of a stop, by some seconds.
//
// All calls and callbacks run on the loop of the session. Callbacks must not call or destroy the worker.
class Worker {
 public:
  using RunId = uint64_t;  // identifies a call of the handler; never reused
  struct Handlers {
    // Starts the handler, which must end with finish(). No more handlers run than the capacity and the spares allow.
    Function<void(RunId, const Claim&, std::string data)> on_run;
    Function<void(RunId)> on_interrupt;  // the worker stops; the handler can still complete the task
    Function<void(RunId)> on_lost;       // the claim has ended or timed out while the handler runs
    // The last callback, after stop() or after an error (client::Resumption). Only abandoned handlers still run.
    Function<void(Result<>)> on_end;
    AskRule rule = nullptr;
    Task on_start = nullptr;  // runs once, when the worker has read its own registration
    // If set, the worker ends without the handlers that hang, and calls this function first. A handler that hangs also
    // stops such a worker, with Timeout, once the other handlers have returned.
    Task on_abandon = nullptr;
  };

  // `session` must outlive the worker.
  Worker(client::Session& session, Keys keys, WorkerOptions options, Handlers handlers);
  // Deletes the registration in the background. The leader then treats unfinished attempts as crashed.
  ~Worker();

  // The handler has returned. The outcome is dropped if the claim has ended.
  void finish(RunId id, Outcome outcome);
  // Gives the task back without spending the attempt. Ignores a claim that has ended.
  void release(RunId id);
  // After a timeout, keeps the task assigned until this handler has returned. Ignores a claim that has ended.
  void await_return(RunId id);
  // Takes no more tasks, gives back the tasks that have not started, and waits for the handlers.
  void stop();
  bool leads() const { return leader_ != nullptr; }

 private:
  struct Attempt {
    Claim claim;
    std::string data{};
    bool running = false;      // the handler has not returned
    bool interrupted = false;  // by stop()
    bool stuck = false;
    bool is_reported = false;  // as hanging
    bool is_awaited = false;   // see await_return()
    // Deferred: the attempt has failed with `error`, but the write waits. Ending: a write has no answer.
    enum class Phase : uint8_t { Claimed, Deferred, Ending, Ended } phase = Phase::Claimed;
    std::string error{};
    Instant started{};
    env::TimerId timer = 0;
  };
  struct Member {
    Revision created = 0;
    Revision modified = 0;
    int64_t capacity = 0;
    std::optional<ClockReading> clock;
    int64_t stuck = 0;
    bool stopping = false;
  };
  // A series of requests that have failed for lack of access, each one soon after the other.
  struct Refusals {
    Instant first{};
    Instant last{};
  };

  // ---- The registration
  void enter();
  // Ends a new worker whose session gets no lease because of a quota. The session itself would keep asking.
  void await_first_lease();
  void on_entered(Result<client::Place> place);
  void on_member(const client::TableChange& change);
  void on_lease_lost();
  void reconcile();
  void check_place();
  // Deletes the registration, and registers again as the youngest worker.
  void enter_again();
  // Ends the worker, unless the client waits after the error. The caller repeats its request.
  void on_error(const Error& error);
  // The record that the registration should have now.
  WorkerRecord wanted_record() const;
  // Whether the registration shows the state and the clock of this worker.
  bool is_published(const Member& own) const;
  // Writes wanted_record() unless the registration is up to date.
  void publish();
  const Member* own_member() const;
  // The number of handlers that may run beside the stuck ones.
  int64_t places() const;
  int64_t wanted_capacity() const;

  // ---- The end
  client::Life life() const { return was_registered_ ? client::Life::Running : client::Life::Starting; }
  bool waits_after(const Error& error) const { return api_.resumption().waits(error, life()); }
  // Takes the assignments off the lease, so that the end of the registration does not count as a crash.
  void detach_assignments();
  // Ends all claims, and stops waiting for the handlers.
  void abandon();
  void abort(const Error& error);
  void wind_down();
  void sweep();
  void end(Result<> result);

  // ---- Attempts
  void on_assignment(const client::TableChange& change);
  void read_data();
  void on_data(const std::vector<RunId>& ids, const Result<client::TxnResponse>& response);
  void start_handlers();
  Attempt* find_claimed(RunId id);
  void set_timer(Attempt& attempt, Duration delay, Task task);
  void time_out(RunId id);
  // Whether a further failure may wait for a stop. Counts that wait.
  bool take_deferral();
  // Writes the failure of an attempt in the phase Deferred.
  void end_deferred(RunId id);
  void end_with(RunId id, const Record& record);
  void commit(RunId id, const std::shared_ptr<const Write>& write);
  void advance(RunId id, Attempt::Phase phase);

  // ---- Stuck handlers
  // Reports the handlers that hang, and finds the moment to abandon them. Repeats itself while a handler is stuck.
  void review_stuck();

  client::Cache follow(const std::string& prefix, void (Worker::*on_change)(const client::TableChange&));
  void later(Task task);

  client::Session& session_;
  client::Api& api_;
  const Keys keys_;
  const WorkerOptions options_;
  const std::string name_;  // the random part of the worker's name in keys
  Handlers handlers_;
  client::Session::ListenerId listener_ = 0;

  client::Ticket ticket_ = 0;
  std::optional<client::Place> place_;  // the registration
  bool was_registered_ = false;
  Revision published_over_ = 0;                      // the registration's revision that publish() replaces
  std::map<std::string, Member> members_;            // by key
  std::set<std::pair<Revision, std::string>> ages_;  // of members_
  QueueClock clock_;                                 // of members_ except this worker
  std::unique_ptr<Leader> leader_;
  std::optional<Refusals> refusals_;

  std::map<RunId, Attempt> attempts_;    // until the claim has ended and the handler has returned
  std::map<std::string, RunId> by_key_;  // the claims that have not ended
  RunId last_id_ = 0;
  std::deque<RunId> unread_;  // need their data
  std::deque<RunId> ready_;   // need a handler
  bool reading_ = false;
  int64_t running_ = 0;  // stuck_ <= running_ <= capacity + spares
  int64_t stuck_ = 0;
  bool drains_ = false;  // takes no tasks, so that only hanging handlers remain
  bool has_abandoned_ = false;
  Instant deferrals_paid_;  // see take_deferral()
  env::Timer review_timer_;

  bool stopping_ = false;
  // The steps of a worker that stops. After Swept, the worker knows all of its assignments and gets no more.
  enum class Exit : uint8_t { Open, Sweeping, Swept, Leaving, Ended } exit_ = Exit::Open;
  bool has_limit_ = false;  // stop_timer_ limits the last writes
  Result<> result_;
  std::optional<Error> full_quota_;  // has refused the last write of an outcome
  env::Timer stop_timer_;

  client::Backoff backoff_;
  Batcher batcher_;
  env::OncePerTurn reconcile_;
  client::Cache registrations_;
  client::Cache assignments_;
  Guard guard_;
};

}  // namespace witan::tasks
