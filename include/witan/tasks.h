// TaskQueue: programs submit tasks, and a leader among the workers hands them out.
//
//   witan::TaskQueue mail(session, "/tasks/mail");
//   mail.submit({.id = "order-17", .data = json});
//   mail.work(stop, [](witan::Task& task) { return send(task.data(), task.stop_token()); });
//
// A task may run more than once, even on two workers at the same time, because a worker can die or be cut off after
// its work and before its report. A task ends exactly once: done, failed or cancelled.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <stop_token>
#include <string>
#include <string_view>
#include <vector>

#include "witan/callable.h"
#include "witan/client.h"
#include "witan/export.h"
#include "witan/holding.h"
#include "witan/result.h"
#include "witan/session.h"
#include "witan/wait.h"

namespace witan {

namespace library {
class TaskQueueState;
struct TaskRun;
}  // namespace library

// Ids, tags and names are UTF-8 without control characters. Durations are rounded up to milliseconds.
struct TaskSpec {
  std::string id{};                  // 200 bytes at most; empty: a random one
  std::string data{};                // any bytes, 1 MiB at most
  int32_t priority = 0;              // higher priorities start first; among equal ones, older tasks do
  std::vector<std::string> tags{};   // the worker must have all of them; 32 at most
  std::vector<std::string> after{};  // ids of earlier tasks that must be done first; 100 at most
  std::chrono::nanoseconds delay{};  // before the first attempt
  int max_attempts = 3;              // an attempt whose worker dies counts, too
  std::chrono::nanoseconds timeout = std::chrono::hours(1);  // of each attempt
  // The pause after the first failed attempt. Doubles after each further one, up to an hour.
  std::chrono::nanoseconds backoff = std::chrono::seconds(1);
  // How long the task stays after its end, with its data and result; a second at least.
  std::chrono::nanoseconds retention = std::chrono::hours(24);
};

struct SubmittedTask {
  std::string id;
  bool existed = false;  // nothing was changed. Can also be the effect of this call, if an answer was lost
};

// The effect of a tick while the task of the schedule's last tick is waiting or running. With Skip, an attempt that has
// timed out counts as running until its handler returns, for an hour at most.
enum class TaskOverlap : uint8_t {
  Allow,  // the tick makes a task
  Skip,   // the tick makes none
};

// Makes a task with the id "<name>@<time of the tick in UTC>" at each tick. Set either `every` or `cron`.
struct TaskSchedule {
  std::string name{};                // 100 bytes at most
  std::chrono::nanoseconds every{};  // whole seconds; the ticks are its multiples since 1970
  std::string cron{};                // as in crontab(5), such as "30 4 * * mon-fri"; in UTC by default
  TaskSpec task{};                   // without id, after and delay; 64 KiB of data at most
  // The zone of `cron`, such as "Europe/Berlin"; the same as the prefix "CRON_TZ=Europe/Berlin " there.
  // Times that a change of the clocks skips make one tick at the change, and a repeated time ticks only the first time.
  // An expression that names every hour ticks whenever the clocks show its minutes.
  std::string time_zone{};
  TaskOverlap overlap = TaskOverlap::Allow;
};

struct TaskScheduleInfo {
  TaskSchedule schedule;
  std::string error;  // why the schedule does not tick: the leader lacks the time zone
};

enum class TaskState : uint8_t { Waiting, Running, Done, Failed, Cancelled };

// "waiting", "running", "done", "failed" or "cancelled"
WITAN_API std::string_view task_state_name(TaskState state);

struct TaskInfo {
  std::string id;
  TaskState state = TaskState::Waiting;
  int32_t priority = 0;
  std::vector<std::string> tags;
  std::vector<std::string> after;
  int generation = 1;  // incremented by retry()
  int attempts = 0;    // of this generation, with the one that runs
  int max_attempts = 0;
  std::chrono::system_clock::time_point not_before;  // the end of the delay or of the backoff; zero without one
  std::string worker;                                // the name of the last worker
  std::string error;                                 // of the last attempt that failed
  std::string data;                                  // empty in list() and for a TaskRule
  std::string result;                                // likewise
};

struct WorkerInfo {
  std::string name;
  std::vector<std::string> tags;
  int capacity = 0;
  int running = 0;
};

struct TaskListing {
  std::vector<TaskInfo> tasks;  // oldest first
  std::vector<TaskSchedule> schedules;
  std::vector<WorkerInfo> workers;   // oldest first; the first one leads
  std::vector<std::string> ignored;  // keys that are foreign or unreadable, each as "<key>: <reason>"
};

struct TaskCounts {
  size_t waiting = 0;
  size_t running = 0;
  size_t done = 0;
  size_t failed = 0;
  size_t cancelled = 0;
  size_t workers = 0;
  size_t ignored = 0;  // keys among those of tasks and workers that are foreign or unreadable

  friend bool operator==(const TaskCounts&, const TaskCounts&) = default;
};

// One attempt of a task, which is held until its handler returns. Read the comment of Holding first. The attempt is
// lost when it times out, when the task is cancelled, and with the session's lease. stop_token() is also asked to stop
// when the worker stops. release() gives the task back without spending the attempt. Fencing tokens rise from attempt
// to attempt.
class WITAN_API TaskAttempt : public Holding {
 public:
  const std::string& id() const;
  const std::string& data() const;
  int attempt() const;     // from 1, in each generation
  int generation() const;  // from 1
  // The time until the attempt times out; zero afterwards.
  std::chrono::nanoseconds time_left() const;

  // A transaction that ends the task as done, and commits only while this attempt is held. Changes that the handler
  // adds therefore happen exactly once for the task. After this call, only such a commit completes the task: without
  // one, the attempt fails when the handler returns. Takes two conditions and three changes of the servers' limits.
  Transaction completion(std::string result = {}) const;

  // A handler can outlast the worker's lease in an outage of the cluster. Its result is then stored afterwards, unless
  // the task was assigned again. But a handler that has used stop_token(), remaining() or transaction() may have
  // returned early because of the loss, so its result is dropped. Such a handler calls this when its work is complete.
  void keep_result() const;

  // If this attempt fails by its handler, the next one starts after `pause` in place of the backoff.
  void set_retry_pause(std::chrono::nanoseconds pause) const;

 private:
  friend struct library::TaskRun;
  TaskAttempt(std::shared_ptr<library::HoldingState> state, std::shared_ptr<library::TaskRun> run);

  std::shared_ptr<library::TaskRun> run_;
};

// Returns the result of the task, of 1 MiB at most. An error or an exception fails the attempt. The code Invalid also
// fails the task without further attempts, unless the error is that of a rejected password or certificate.
using TaskHandler = Callable<Result<std::string>(TaskAttempt&)>;

// Selects the worker for a task by its index in `workers`, which are all workers with the task's tags. If that worker
// is full, the task waits for it. Without an index, the rule is asked again a second later.
using TaskRule = Callable<std::optional<size_t>(const TaskInfo& task, const std::vector<WorkerInfo>& workers)>;

struct WorkOptions {
  int capacity = 1;                 // handlers that run at once, each on a thread of its own; 1,024 at most
  std::vector<std::string> tags{};  // 1,024 at most
  std::string name{};               // for people and for rules, 100 bytes at most; empty: "<host>:<process id>"
  // How long handlers may continue after the stop of work() was requested, before their stop tokens are asked to stop.
  std::chrono::nanoseconds grace{};
  // Used while this worker leads, so all workers should have the same rule. Runs on the thread of work(). Without a
  // rule, a task goes to the worker with the most free capacity, but retries prefer other workers, and a worker
  // that keeps failing gets few tasks.
  TaskRule rule{};
  // Further threads, 1,024 at most. Each one takes the place of a handler that ignores the loss of its attempt, so more
  // handlers than the capacity can run at once.
  int spare_threads = 0;
  // For a process that a supervisor restarts. A handler *hangs* if it still runs 5 s after its timeout, or after the
  // grace of a stop. The worker then lets its other handlers finish, leaves the queue, and calls this function on the
  // thread of work(). The function should end the process, because work() still waits for all handlers. The argument
  // is the result of work(), which is Timeout if the worker has left without a stop or another error.
  Callable<void(const Result<>&)> on_hang{};
  // Only the timeout makes a handler hang. So a stop waits for each handler until 5 s after its timeout.
  bool patient_stop = false;
  Callable<void()> on_start{};  // runs as a callback when the cluster has accepted the worker
};

// The name of a queue. Its keys are below "<name>/". Tasks start, fail their dependants and are deleted, and
// schedules tick, only while the queue has a worker.
class WITAN_API TaskQueue {
 public:
  // Each call of work() takes a lease of its own. That lease has the TTL of `session`, and Session::close() ends it.
  TaskQueue(const Session& session, const std::string& name);
  // The leases of work() have the given TTL.
  TaskQueue(const Client& client, const std::string& name, std::chrono::nanoseconds ttl = std::chrono::seconds(10));

  // Changes nothing if the queue has a task with the id, so a call with an id can be repeated after any error.
  // Submissions to one object take effect in their order and share transactions. Errors: Exists if that task has other
  // data; Invalid above a limit; NotFound for an unknown dependency; Exhausted at the queue's limit or at the cluster's
  // quota.
  Result<SubmittedTask> submit(TaskSpec task) const;
  void submit(TaskSpec task, Callback<SubmittedTask> done) const;

  // Submits any number of tasks in their order, and returns the result of submit() for each. The call is not atomic,
  // and the client's timeout applies to each portion of 128 tasks. After an error other than Exists, Invalid and
  // NotFound, later portions are not sent, and their tasks get that error.
  std::vector<Result<SubmittedTask>> submit_all(std::vector<TaskSpec> tasks) const;
  void submit_all(std::vector<TaskSpec> tasks, Callable<void(std::vector<Result<SubmittedTask>>)> done) const;

  // Makes submit() refuse new tasks while this many are waiting or running; std::nullopt removes the limit. Producers
  // that submit at the same moment can exceed the limit by the tasks that they have not yet seen of each other. Ticks
  // and retries count, but are not refused.
  Result<> set_limit(std::optional<uint64_t> most_unfinished) const;
  void set_limit(std::optional<uint64_t> most_unfinished, Callback<void> done) const;
  // Errors: Corrupt if the key of the limit is unreadable.
  Result<std::optional<uint64_t>> limit() const;
  void limit(Callback<std::optional<uint64_t>> done) const;

  // Deletes all tasks in the state now, and returns their number. Ended tasks that a dependant needs stay. Waiting
  // tasks vanish without an end. Works without a worker and at any full quota. Errors: Invalid for Running.
  Result<size_t> purge(TaskState state) const;
  void purge(TaskState state, Callback<size_t> done) const;

  // Errors: NotFound, also after the retention; Corrupt if the task's key is unreadable.
  Result<TaskInfo> get(std::string id) const;
  void get(std::string id, Callback<TaskInfo> done) const;

  // Reads the whole queue at one revision.
  Result<TaskListing> list() const;
  void list(Callback<TaskListing> done) const;

  // Ends a waiting or running task, which fails its dependants. Errors: as get(); Refused if it is done or has failed.
  Result<> cancel(std::string id) const;
  void cancel(std::string id, Callback<void> done) const;

  // Starts a new generation of a failed or cancelled task, with all attempts. Failed dependants need a retry of their
  // own, afterwards. Errors: as get(); Refused in another state; NotFound if a dependency was deleted.
  Result<> retry(std::string id) const;
  void retry(std::string id, Callback<void> done) const;

  // Creates or replaces a schedule; a program may do so at every start. Ticks that pass while the queue has no worker
  // make one task. Errors: Invalid, also if this machine lacks the time zone.
  Result<> schedule(TaskSchedule schedule) const;
  void schedule(TaskSchedule schedule, Callback<void> done) const;
  // Reads the schedules with their errors, in the order of their names.
  Result<std::vector<TaskScheduleInfo>> schedules() const;
  void schedules(Callback<std::vector<TaskScheduleInfo>> done) const;
  // The tasks of earlier ticks stay. Errors: NotFound.
  Result<> unschedule(std::string name) const;
  void unschedule(std::string name, Callback<void> done) const;

  // Waits until the task has ended in any way, also while no server answers. Errors: as get(); Timeout.
  Result<TaskInfo> wait(std::string id, const Wait& wait) const;
  [[nodiscard]] Watch wait(std::string id, Callback<TaskInfo> done) const;

  // Waits until no task is waiting or running. The result also counts the failed and cancelled tasks that were deleted
  // during the wait. Errors: Timeout.
  Result<TaskCounts> wait_all(const Wait& wait) const;
  // The same without a waiting thread: calls `done` once, unless the result is destroyed before.
  [[nodiscard]] Watch on_idle(Callback<TaskCounts> done) const;
  // Calls `on_change` with the present numbers, and then with later ones. Numbers that follow each other quickly may be
  // left out. An error is the last call: the servers refuse to let this client read the queue.
  [[nodiscard]] Watch observe(Callback<TaskCounts> on_change) const;

  // Runs tasks until `stop` is requested, over any number of lost leases. Returns when all handlers have returned. A
  // task spends no attempt if its handler fails, or the process is killed, after that request. A handler that ignores
  // the loss of its attempt keeps its thread, and the worker takes one task less meanwhile; see spare_threads and
  // on_hang in WorkOptions. Errors: Invalid for wrong options, and if the rule throws or returns a wrong index;
  // Exhausted without threads; at the start, those that keep_trying() covers; Unavailable or Exhausted if the last
  // outcomes could not be stored.
  Result<> work(const std::stop_token& stop, const TaskHandler& handler, const WorkOptions& options = {}) const;

 private:
  std::shared_ptr<library::TaskQueueState> state_;
};

}  // namespace witan

// witan::Task is TaskAttempt. The name comes through a using-directive, because Witan's own sources declare another
// witan::Task, which hides this one in these sources.
namespace witan_aliases {
using Task = witan::TaskAttempt;
}
namespace witan {
using namespace witan_aliases;  // NOLINT(google-build-using-namespace): see above
}
