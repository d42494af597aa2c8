// Attempts: the tasks that are assigned to one worker, from the arrival of an assignment until its outcome is stored
// and its handler has returned.
//
// A handler is *stuck* if it ignores the end of its attempt. A handler *hangs* if it also outlasts the timeout of its
// task (review_hangs()), or the grace of a stop (Worker::stop()), by kHangsAfter.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "client/connection/cache.h"
#include "foundation/base/function.h"
#include "foundation/base/time.h"
#include "recipes/tasks/claim.h"
#include "recipes/tasks/records.h"
#include "recipes/tasks/worker_context.h"

namespace witan::tasks {

// A handler that runs this long after the end of its claim is stuck. Also the interval at which a worker reviews stuck
// handlers.
inline constexpr Duration kStuckAfter = seconds(1);
// Leaves a handler time for its cleanup. With a grace of 20 s, a worker still ends within the 30 s of Kubernetes.
inline constexpr Duration kHangsAfter = seconds(5);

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
  bool ignores_loss = true;             // false: a loss of the lease may have made the handler return early
};

class Attempts {
 public:
  using RunId = uint64_t;
  // The first three are those of Worker::Handlers.
  struct Handlers {
    Function<void(RunId, const Claim&, std::string data)> on_run;
    Function<void(RunId)> on_interrupt;
    Function<void(RunId)> on_lost;
    Task on_stuck;  // stuck() has risen from 0 to 1
  };
  struct Hangs {
    std::optional<Error> error;   // names one of the handlers that hang; empty if none does
    Duration longest{};           // by which a handler that hangs has outlasted its timeout
    Duration oldest_other{};      // the age of the oldest handler that does not hang
    bool has_other_work = false;  // an attempt that does not hang, or a write without an answer
  };

  Attempts(WorkerContext& context, Handlers handlers);
  ~Attempts();

  // Takes an assignment or its deletion. The watch calls this function, and a worker that stops adds what it has read.
  void on_assignment(const client::TableChange& change);
  // Starts as many handlers as there are slots, and reads the data of further tasks.
  void proceed();

  // As the functions of Worker with these names.
  void finish(RunId id, Outcome outcome);
  void release(RunId id);
  void await_return(RunId id);

  // The lease is lost, but the cluster may still have the assignments. So the outcomes of the running handlers are
  // still written, and the other tasks are given back.
  void lose_all();
  // Ends all claims without a write.
  void drop_all();
  // Whether an outcome for an assignment of `lease` has no response yet, or, with `with_handlers`, may still follow.
  bool has_outcomes_for(LeaseId lease, bool with_handlers) const;
  // Takes the assignments of running handlers off the lease, so that the end of the lease does not count as a crash.
  void detach();
  // From now on, proceed() gives tasks back in place of starting them.
  void stop() { stopping_ = true; }
  // Asks the running handlers to return.
  void interrupt();
  // Ends the claims of the running handlers.
  void abandon();
  // Reports each handler that has begun to hang, and ends the attempts that have been kept too long for such a handler.
  Hangs review_hangs();

  // The number of tasks that the leader may have assigned at once.
  int64_t capacity() const;
  int64_t running() const { return running_; }
  int64_t stuck() const { return stuck_; }
  bool has_claims() const { return !by_key_.empty(); }
  // Set if a full quota has refused the last write of an outcome.
  const std::optional<Error>& full_quota() const { return full_quota_; }

 private:
  struct Attempt {
    Claim claim;
    std::string data{};
    bool running = false;      // the handler has not returned
    bool interrupted = false;  // by interrupt()
    bool stuck = false;
    bool is_reported = false;  // as hanging
    bool has_result = false;   // the handler has succeeded
    bool is_awaited = false;   // see await_return()
    // Lost: the handler runs, and was told of the loss of the lease.
    // Deferred: the attempt has failed with `error`, but the write waits: for a stop that may follow (finish()), or for
    // the return of a handler that has timed out (time_out()). Ending: a write has no answer.
    enum class Phase : uint8_t { Claimed, Lost, Deferred, Ending, Ended } phase = Phase::Claimed;
    std::string error{};
    Instant started{};
    env::TimerId timer = 0;
  };

  // The number of handlers that may run beside the stuck ones.
  int64_t slots() const;
  void start_handlers();
  void read_data();
  void on_data(const std::vector<RunId>& ids, const Result<client::TxnResponse>& response);
  // Null unless the attempt is in the phase Claimed.
  Attempt* find_claimed(RunId id);
  // Replaces the attempt's timer.
  void set_timer(Attempt& attempt, Duration delay, Task task);
  void time_out(RunId id);
  // Whether a further failure may wait for a stop. Counts that wait.
  bool take_deferral();
  // Writes the failure of an attempt in the phase Deferred.
  void end_deferred(RunId id);
  // Ends the claim, and leaves the task with `record`.
  void end_with(RunId id, const Record& record);
  // As end_with(), and reports the failure that the record names.
  void fail_with(RunId id, const Record& record);
  // Reports a result whose write has failed its condition after the loss of the lease.
  void report_dropped_result(RunId id);
  // Repeats the write until the claim has ended.
  void commit(RunId id, const std::shared_ptr<const Write>& write);
  // Moves the attempt to `phase`, and forgets an attempt that has ended and has no running handler.
  void advance(RunId id, Attempt::Phase phase);

  WorkerContext& context_;
  env::Loop& loop_;
  Handlers handlers_;
  std::map<RunId, Attempt> attempts_;    // until the claim has ended and the handler has returned
  std::map<std::string, RunId> by_key_;  // the claims that have not ended
  RunId last_id_ = 0;
  std::deque<RunId> unread_;  // need their data
  std::deque<RunId> ready_;   // need a handler
  bool reading_ = false;
  bool stopping_ = false;
  int64_t running_ = 0;  // stuck_ <= running_ <= capacity + spares
  int64_t stuck_ = 0;
  Instant deferrals_paid_;  // when the bucket of take_deferral() is full again
  std::optional<Error> full_quota_;
  client::Cache assignments_;
};

}  // namespace witan::tasks
