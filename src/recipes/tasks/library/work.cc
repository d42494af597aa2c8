// TaskQueue::work(): runs the handlers of a tasks::Worker on threads of their own, and the rule on the calling thread.
#include <atomic>
#include <condition_variable>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <system_error>
#include <thread>
#include <utility>
#include <vector>

#include <fmt/format.h>

#include "client/connection/resumption.h"
#include "client/library/access.h"
#include "client/library/boot_clock.h"
#include "client/library/holding_state.h"
#include "client/library/signals_blocked.h"
#include "client/library/transaction_state.h"
#include "client/library/user_code.h"
#include "foundation/os/machine.h"
#include "recipes/tasks/library/conversions.h"
#include "recipes/tasks/library/queue_state.h"
#include "recipes/tasks/library/task_run.h"
#include "recipes/tasks/library/zones.h"
#include "recipes/tasks/worker.h"
#include "witan/tasks.h"

namespace witan {
namespace library {

Duration lease_time_of(const TaskAttempt& attempt) {
  const HoldingState& holding = TaskRun::holding_of(attempt);
  return holding.session->engine().stops().remaining(holding.place.lease);
}

void retry_only_after_return(const TaskAttempt& attempt) { TaskRun::of(attempt).await_return(); }

namespace {

tasks::Outcome run_task_handler(const TaskHandler& handler, TaskAttempt& attempt, const TaskRun& run) {
  using enum tasks::Outcome::Kind;
  Result<std::string> result;
  if (const auto thrown = exception_of([&] { result = handler(attempt); })) {
    return {Failed, "the handler threw: " + *thrown};
  }
  if (!result) {
    const bool is_final = result.error().code == Code::Invalid && !client::is_rejected_credential(result.error());
    return {is_final ? Hopeless : Failed, std::move(result).error().message};
  }
  // If the transaction has committed, the claim has ended, and this outcome has no effect.
  if (run.completes_itself) return {Failed, "the handler returned without a commit of its completion()"};
  return {.kind = Done, .text = *std::move(result)};
}

Result<std::vector<tasks::Choice>> apply_task_rule(const TaskRule& rule, tasks::Offer offer) {
  std::vector<tasks::Choice> choices;
  for (const auto& [subject, record] : offer.tasks) {
    std::vector<tasks::Offer::Worker*> fitting;
    std::vector<WorkerInfo> workers;
    for (tasks::Offer::Worker& worker : offer.workers) {
      if (!tasks::fits(worker.record, record.policy.tags)) continue;
      fitting.push_back(&worker);
      workers.push_back(task_worker_info(worker.record, worker.running));
    }
    const TaskInfo task = task_info(subject.id, record);
    std::optional<size_t> index;
    if (const auto thrown = exception_of([&] { index = rule(task, workers); })) {
      return fail(Code::Invalid, fmt::format("the rule threw for the task {}: {}", task.id, *thrown));
    }
    if (index && *index >= workers.size()) {
      return fail(Code::Invalid, fmt::format("the rule returned the index {} for the task {}, which has {} workers",
                                             *index, task.id, workers.size()));
    }
    if (index) ++fitting[*index]->running;
    choices.push_back({subject, index ? fitting[*index]->id : ""});
  }
  return choices;
}

// The state that the loop, the handlers' threads and the thread of work() share. Owns no object of the user.
struct TaskCrew {
  using Started = std::pair<std::shared_ptr<HoldingState>, std::shared_ptr<TaskRun>>;
  struct Question {
    tasks::Offer offer;
    Function<void(std::vector<tasks::Choice>)> answer;  // to be called on the loop
  };

  std::mutex mutex;
  std::condition_variable for_handlers;
  std::condition_variable for_work;
  std::deque<Started> started;
  size_t idle = 0;      // threads that wait for for_handlers
  bool waking = false;  // one of them was notified and has not run yet
  std::optional<Question> question;
  std::optional<Result<>> result;           // ends all threads
  std::atomic<bool> has_abandoned = false;  // set before `result`

  // Used on the loop only
  std::unique_ptr<tasks::Worker> worker;
  std::map<tasks::Worker::RunId, std::shared_ptr<HoldingState>> holdings;
};

// One call of work().
class TaskWork {
 public:
  TaskWork(std::shared_ptr<SessionState> session, const TaskQueueState& queue, const TaskHandler& handler,
           const WorkOptions& options)
      : session_(std::move(session)), keys_(queue.keys), options_(options), handler_(handler),
        on_start_(options.on_start ? queue.engine->adopt(options.on_start) : nullptr) {}
  // The worker is destroyed before the session, because the loop runs its tasks in order.
  ~TaskWork() {
    end(*crew_, {});
    for (std::thread& thread : threads_) thread.join();
    session_->run([crew = crew_](client::Session&) { crew->worker.reset(); });
  }
  TaskWork(const TaskWork&) = delete;
  TaskWork& operator=(const TaskWork&) = delete;

  Result<> run(const std::stop_token& stop, tasks::WorkerOptions options) {
    const TaskRule& rule = options_.rule;
    TRY(start_threads(options.record.capacity + options.spares));
    session_->run([this, crew = crew_, options = std::move(options), asks = rule != nullptr](client::Session& held) {
      crew->worker = std::make_unique<tasks::Worker>(held, keys_, options, handlers(asks));
    });
    const std::stop_callback stopped(stop, [this] { tell([](tasks::Worker& worker) { worker.stop(); }); });
    Result<> ruling;
    while (std::optional<TaskCrew::Question> question = next_question()) {
      Result<std::vector<tasks::Choice>> choices = apply_task_rule(rule, std::move(question->offer));
      if (!choices) ruling = choices.error();
      tell([answer = std::move(question->answer), choices = std::move(choices)](tasks::Worker& worker) mutable {
        choices ? answer(*std::move(choices)) : worker.stop();
      });
    }
    Result<> result = ruling ? *crew_->result : ruling;
    if (crew_->has_abandoned) run_callback(options_.on_hang, result);
    return result;
  }

 private:
  static void end(TaskCrew& crew, Result<> result) {
    const std::lock_guard lock(crew.mutex);
    if (!crew.result) crew.result = std::move(result);
    crew.for_handlers.notify_all();
    crew.for_work.notify_all();
  }

  template <class Order>
  void tell(Order order) {
    session_->run([crew = crew_, order = std::move(order)](client::Session&) mutable { order(*crew->worker); });
  }

  Result<> start_threads(int64_t count) {
    const SignalsBlocked blocked;
    try {
      while (std::ssize(threads_) < count) threads_.emplace_back([this] { serve(); });
      return {};
    } catch (const std::system_error& error) {
      return fail(Code::Exhausted, fmt::format("the worker cannot start {} threads ({}): lower its capacity, or raise "
                                               "the limits of the process",
                                               count, error.what()));
    }
  }

  // The worker calls no handler after on_end, so `this` outlives the calls. A rule that is asked later has no effect.
  tasks::Worker::Handlers handlers(bool asks) {
    TaskCrew& crew = *crew_;
    LeaseStops& stops = session_->engine().stops();
    tasks::Worker::Handlers made{
        .on_run = [this](auto id, const tasks::Claim& claim, std::string data) { start(id, claim, std::move(data)); },
        .on_interrupt = [&crew, &stops](auto id) { stops.add(0, crew.holdings.at(id)->stop); },
        .on_lost = [&crew](auto id) { crew.holdings.at(id)->release(); },
        .on_end = [&crew](Result<> result) { end(crew, std::move(result)); }};
    if (options_.on_hang) made.on_abandon = [&crew] { crew.has_abandoned = true; };
    if (on_start_ != nullptr) {
      made.on_start = [this] { session_->engine().call_back([notice = on_start_] { run_callback(*notice); }); };
    }
    if (!asks) return made;
    made.rule = [&crew](tasks::Offer offer, Function<void(std::vector<tasks::Choice>)> answer) {
      const std::lock_guard lock(crew.mutex);
      crew.question = {std::move(offer), std::move(answer)};
      crew.for_work.notify_one();
    };
    return made;
  }

  // Runs on the loop. The holding needs no audit of its key, because the worker watches the key.
  void start(tasks::Worker::RunId id, const tasks::Claim& claim, std::string data) {
    auto release = [crew = crew_, id](client::Session&) {
      if (crew->worker != nullptr) crew->worker->release(id);
    };
    auto holding =
        std::make_shared<HoldingState>(session_, claim.place, claim.place.create_revision, std::move(release));
    crew_->holdings.emplace(id, holding);
    const WallTime now = session_->on_loop().api().loop().wall();
    const auto await_return = [this, id] { tell([id](tasks::Worker& worker) { worker.await_return(id); }); };
    std::shared_ptr<TaskRun> run(new TaskRun{id, keys_, claim, std::move(data), now, await_return});
    std::unique_lock lock(crew_->mutex);
    crew_->started.emplace_back(std::move(holding), std::move(run));
    wake_handler(std::move(lock));
  }

  // Wakes one thread at a time, which wakes the next one if necessary, so that short handlers share a thread.
  void wake_handler(std::unique_lock<std::mutex> lock) {
    if (crew_->started.empty() || crew_->idle == 0 || std::exchange(crew_->waking, true)) return;
    lock.unlock();
    crew_->for_handlers.notify_one();
  }

  // The body of each thread.
  void serve() {
    while (const std::optional<TaskCrew::Started> next = next_start()) {
      const auto& [holding, run] = *next;
      TaskAttempt attempt = TaskRun::attempt(holding, run);
      tasks::Outcome outcome = run_task_handler(handler_, attempt, *run);
      if (const milliseconds pause = run->retry_pause; pause >= milliseconds(0)) outcome.pause = pause;
      outcome.ignores_loss = run->keeps_result || !holding->is_watched;
      outcome.may_precede_stop = !outcome.pause && !run->completes_itself;
      tell([&crew = *crew_, id = run->id, outcome = std::move(outcome)](tasks::Worker& worker) mutable {
        worker.finish(id, std::move(outcome));
        crew.holdings.extract(id).mapped()->release();
      });
    }
  }

  std::optional<TaskCrew::Started> next_start() {
    std::unique_lock lock(crew_->mutex);
    while (crew_->started.empty() && !crew_->result) {
      ++crew_->idle;
      crew_->for_handlers.wait(lock);
      --crew_->idle;
      crew_->waking = false;
    }
    if (crew_->started.empty()) return {};
    TaskCrew::Started next = std::move(crew_->started.front());
    crew_->started.pop_front();
    wake_handler(std::move(lock));
    return next;
  }

  std::optional<TaskCrew::Question> next_question() {
    std::unique_lock lock(crew_->mutex);
    crew_->for_work.wait(lock, [this] { return crew_->question || crew_->result; });
    return crew_->result ? std::nullopt : std::exchange(crew_->question, std::nullopt);
  }

  const std::shared_ptr<SessionState> session_;
  const tasks::Keys& keys_;
  const WorkOptions& options_;
  const TaskHandler& handler_;
  const std::shared_ptr<const Callable<void()>> on_start_;  // may be null, and may outlive this object
  const std::shared_ptr<TaskCrew> crew_ = std::make_shared<TaskCrew>();
  std::vector<std::thread> threads_;
};

void close_together(SessionState& parent, const std::shared_ptr<SessionState>& child) {
  parent.run([weak = std::weak_ptr(child)](client::Session& session) {
    session.on_close([weak] {
      if (const auto alive = weak.lock()) alive->on_loop().close();
    });
  });
}

}  // namespace
}  // namespace library

TaskAttempt::TaskAttempt(std::shared_ptr<library::HoldingState> state, std::shared_ptr<library::TaskRun> run)
    : Holding(std::move(state)), run_(std::move(run)) {}

const std::string& TaskAttempt::id() const { return run_->claim.id; }
const std::string& TaskAttempt::data() const { return run_->data; }
int TaskAttempt::attempt() const { return static_cast<int>(run_->claim.record.attempts); }
int TaskAttempt::generation() const { return static_cast<int>(run_->claim.record.generation); }

std::chrono::nanoseconds TaskAttempt::time_left() const {
  return std::max(run_->start + run_->claim.record.policy.timeout - library::boot_now(), Duration::zero());
}

Transaction TaskAttempt::completion(std::string result) const {
  run_->completes_itself = true;
  Transaction made = transaction();
  client::TxnRequest& request = library::Access::state(made).request;
  const WallTime now{run_->wall_start.ms + (library::boot_now() - run_->start) / milliseconds(1)};
  client::Write write = tasks::completion(run_->keys, run_->claim, std::move(result), now);
  request.compare.clear();
  for (const client::Condition& condition : write.conditions) request.compare.push_back(condition.compare());
  request.success = std::move(write.changes);
  request.use_reserve = true;
  return made;
}

void TaskAttempt::keep_result() const { run_->keeps_result = true; }

void TaskAttempt::set_retry_pause(std::chrono::nanoseconds pause) const {
  run_->retry_pause = std::chrono::ceil<milliseconds>(Wait(pause).limit());
}

Result<> TaskQueue::work(const std::stop_token& stop, const TaskHandler& handler, const WorkOptions& options) const {
  if (auto refused = state_->engine->refusal()) return *std::move(refused);
  tasks::WorkerOptions checked{.random = os::random_seed(),
                               .record = {.name = options.name.empty() ? library::process_name() : options.name,
                                          .tags = options.tags,
                                          .capacity = options.capacity > 0 ? options.capacity : -1},
                               .grace = Wait(options.grace).limit(),
                               .timeout = state_->engine->timeout(),
                               .find_zone = library::find_system_zone,
                               .spares = options.spare_threads,
                               .has_patient_stop = options.patient_stop};
  TRY(tasks::check(checked.record));
  if (checked.spares < 0 || checked.spares > tasks::kMaxCapacity) {
    return fail(Code::Invalid,
                fmt::format("the spare threads of a worker must be between 0 and {}", tasks::kMaxCapacity));
  }
  if (stop.stop_requested()) return {};
  // The leader writes the assignments with the worker's lease, and so needs permission for all keys of that lease. The
  // application's other keys therefore stay on the application's session.
  const std::shared_ptr<library::SessionState>& parent = state_->session;
  auto session = std::make_shared<library::SessionState>(state_->engine, state_->ttl);
  if (parent != nullptr) library::close_together(*parent, session);
  return library::TaskWork(std::move(session), *state_, handler, options).run(stop, std::move(checked));
}

}  // namespace witan
