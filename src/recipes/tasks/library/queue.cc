// The calls of TaskQueue that read, change and await tasks.
#include <condition_variable>
#include <memory>
#include <mutex>
#include <optional>
#include <utility>

#include <fmt/format.h>

#include "client/connection/listing.h"
#include "client/library/access.h"
#include "client/library/watch_state.h"
#include "recipes/tasks/library/conversions.h"
#include "recipes/tasks/library/queue_state.h"
#include "recipes/tasks/observers.h"
#include "witan/tasks.h"

namespace witan {
namespace library {
namespace {

Call<SubmittedTask> submit_task_call(SharedTaskQueue state, TaskSpec spec) {
  auto start = [task = task_submission(std::move(spec))](tasks::Producer& producer, Done<SubmittedTask> done) mutable {
    auto report = [id = task.id, done = std::move(done)](Result<bool> existed) mutable {
      if (!existed) return done(std::move(existed).error());
      done(SubmittedTask{std::move(id), *existed});
    };
    producer.submit(std::move(task), std::move(report));
  };
  return producer_call<SubmittedTask>(std::move(state), std::move(start));
}

using TaskChange = void (tasks::Producer::*)(const std::string&, Done<void>);

Call<void> change_task_call(SharedTaskQueue state, TaskChange change, std::string id) {
  return producer_call<void>(std::move(state),
                             [change, id = std::move(id)](tasks::Producer& producer, Done<void> done) {
                               (producer.*change)(id, std::move(done));
                             });
}

Call<TaskInfo> get_task_call(const TaskQueueState& state, std::string id) {
  return [keys = state.keys, id = std::move(id), timeout = state.engine->timeout()](client::Api& api,
                                                                                    Done<TaskInfo> done) {
    tasks::read_task(api, keys, id, timeout, [id, done = std::move(done)](Result<tasks::Stored> stored) mutable {
      done(task_info(id, std::move(stored)));
    });
  };
}

Call<client::Listing> list_tasks_call(const TaskQueueState& state) {
  return
      [prefix = state.keys.state(), timeout = state.engine->timeout()](client::Api& api, Done<client::Listing> done) {
        client::read_all(api, prefix, client::prefix_end(prefix), timeout, std::move(done));
      };
}

// ---- Waits. An observer passes its results to a function on the loop, which runs no user code.

template <class Observer>
class TaskSubscription final : public Subscription {
 public:
  template <class... Arguments>
  explicit TaskSubscription(client::Api& api, Arguments... arguments) : observer_(api, std::move(arguments)...) {}

 private:
  Observer observer_;
};

Watch observe_task_end(const TaskQueueState& state, std::string id, const Cancelled& cancelled, Done<TaskInfo> done) {
  auto create = [keys = state.keys, id = std::move(id), done = std::move(done)](client::Api& api) mutable {
    auto report = [id, done = std::move(done)](Result<tasks::Stored> stored) mutable {
      done(task_info(id, std::move(stored)));
    };
    return std::make_unique<TaskSubscription<tasks::EndObserver>>(api, keys, id, std::move(report));
  };
  return Access::watch(std::make_shared<WatchState>(state.engine, cancelled, std::move(create)));
}

Watch observe_task_counts(const TaskQueueState& state, tasks::Tally::DeletedFailures deleted,
                          const Cancelled& cancelled, Done<TaskCounts> on_change) {
  auto report = [on_change = std::move(on_change)](const Result<tasks::Tally::Counts>& counts) mutable {
    if (!counts) return on_change(counts.error());
    on_change(task_counts(*counts));
  };
  auto create = [keys = state.keys, deleted, report = std::move(report)](client::Api& api) mutable {
    return std::make_unique<TaskSubscription<tasks::Tally>>(api, keys, std::move(report), deleted);
  };
  return Access::watch(std::make_shared<WatchState>(state.engine, cancelled, std::move(create)));
}

// Passes the latest result from the loop to another thread.
template <class T>
class TaskMailbox {
 public:
  // Returns whether the mailbox was empty.
  bool put(Result<T> result) {
    const std::lock_guard lock(mutex_);
    changed_.notify_all();
    return !std::exchange(result_, std::move(result));
  }
  std::optional<Result<T>> take(const Wait& wait) {
    std::unique_lock lock(mutex_);
    changed_.wait_for(lock, wait.stop(), wait.limit(), [this] { return result_.has_value(); });
    return std::exchange(result_, std::nullopt);
  }

 private:
  std::mutex mutex_;
  std::condition_variable_any changed_;
  std::optional<Result<T>> result_;
};

// Notifies the user on the callback thread. A slow callback gets only the latest result.
template <class T>
Done<T> to_task_callback(Engine& engine, Cancelled cancelled, Callback<T> callback) {
  return [&engine, cancelled = std::move(cancelled), callback = engine.adopt(std::move(callback)),
          mailbox = std::make_shared<TaskMailbox<T>>()](Result<T> result) {
    if (!mailbox->put(std::move(result))) return;
    engine.call_back([cancelled, callback, mailbox] {
      Result<T> latest = *mailbox->take(Wait::kForever);
      if (!*cancelled) run_callback(*callback, std::move(latest));
    });
  };
}

Cancelled new_task_flag() { return std::make_shared<std::atomic<bool>>(false); }

}  // namespace
}  // namespace library

std::string_view task_state_name(TaskState state) { return tasks::state_name(static_cast<tasks::State>(state)); }

TaskQueue::TaskQueue(const Session& session, const std::string& name)
    : state_(std::make_shared<library::TaskQueueState>(library::Access::state(session)->shared_engine(),
                                                       library::Access::state(session), tasks::Keys(name),
                                                       library::Access::state(session)->ttl())) {}

TaskQueue::TaskQueue(const Client& client, const std::string& name, std::chrono::nanoseconds ttl)
    : state_(std::make_shared<library::TaskQueueState>(library::Access::engine(client), nullptr, tasks::Keys(name),
                                                       Wait(ttl).limit())) {}

Result<SubmittedTask> TaskQueue::submit(TaskSpec task) const {
  return state_->engine->wait(library::submit_task_call(state_, std::move(task)));
}
void TaskQueue::submit(TaskSpec task, Callback<SubmittedTask> done) const {
  state_->engine->begin(library::submit_task_call(state_, std::move(task)), std::move(done));
}

Result<TaskInfo> TaskQueue::get(std::string id) const {
  return state_->engine->wait(library::get_task_call(*state_, std::move(id)));
}
void TaskQueue::get(std::string id, Callback<TaskInfo> done) const {
  state_->engine->begin(library::get_task_call(*state_, std::move(id)), std::move(done));
}

Result<TaskListing> TaskQueue::list() const {
  return library::task_listing(state_->keys, state_->engine->wait(library::list_tasks_call(*state_)));
}
void TaskQueue::list(Callback<TaskListing> done) const {
  state_->engine->begin<client::Listing>(library::list_tasks_call(*state_),
                                         [keys = state_->keys, done = std::move(done)](Result<client::Listing> read) {
                                           done(library::task_listing(keys, std::move(read)));
                                         });
}

Result<> TaskQueue::cancel(std::string id) const {
  return state_->engine->wait(library::change_task_call(state_, &tasks::Producer::cancel, std::move(id)));
}
void TaskQueue::cancel(std::string id, Callback<void> done) const {
  state_->engine->begin(library::change_task_call(state_, &tasks::Producer::cancel, std::move(id)), std::move(done));
}

Result<> TaskQueue::retry(std::string id) const {
  return state_->engine->wait(library::change_task_call(state_, &tasks::Producer::retry, std::move(id)));
}
void TaskQueue::retry(std::string id, Callback<void> done) const {
  state_->engine->begin(library::change_task_call(state_, &tasks::Producer::retry, std::move(id)), std::move(done));
}

Result<> TaskQueue::unschedule(std::string name) const {
  return state_->engine->wait(library::change_task_call(state_, &tasks::Producer::unschedule, std::move(name)));
}
void TaskQueue::unschedule(std::string name, Callback<void> done) const {
  state_->engine->begin(library::change_task_call(state_, &tasks::Producer::unschedule, std::move(name)),
                        std::move(done));
}

Result<TaskInfo> TaskQueue::wait(std::string id, const Wait& wait) const {
  if (auto refused = state_->engine->refusal()) return *std::move(refused);
  const Error late{Code::Timeout, fmt::format("the wait ended before the task {} did", id)};
  const auto mailbox = std::make_shared<library::TaskMailbox<TaskInfo>>();
  const Watch watch = library::observe_task_end(*state_, std::move(id), library::new_task_flag(),
                                                [mailbox](Result<TaskInfo> task) { mailbox->put(std::move(task)); });
  return mailbox->take(wait).value_or(late);
}

Watch TaskQueue::wait(std::string id, Callback<TaskInfo> done) const {
  if (state_->engine->refuse(done)) return {};
  const library::Cancelled cancelled = library::new_task_flag();
  return library::observe_task_end(*state_, std::move(id), cancelled,
                                   library::to_task_callback(*state_->engine, cancelled, std::move(done)));
}

Result<TaskCounts> TaskQueue::wait_all(const Wait& wait) const {
  if (auto refused = state_->engine->refusal()) return *std::move(refused);
  const auto mailbox = std::make_shared<library::TaskMailbox<TaskCounts>>();
  const Watch watch = library::observe_task_counts(*state_, tasks::Tally::DeletedFailures::Counted,
                                                   library::new_task_flag(), [mailbox](Result<TaskCounts> counts) {
                                                     if (!counts || counts->waiting + counts->running == 0)
                                                       mailbox->put(std::move(counts));
                                                   });
  return mailbox->take(wait).value_or(Error{Code::Timeout, "the wait ended before all tasks did"});
}

Watch TaskQueue::on_idle(Callback<TaskCounts> done) const {
  if (state_->engine->refuse(done)) return {};
  const library::Cancelled cancelled = library::new_task_flag();
  auto on_counts = [deliver = library::to_task_callback(*state_->engine, cancelled, std::move(done))](
                       Result<TaskCounts> counts) mutable {
    const bool is_over = !counts || counts->waiting + counts->running == 0;
    if (is_over && deliver) std::exchange(deliver, nullptr)(std::move(counts));
  };
  return library::observe_task_counts(*state_, tasks::Tally::DeletedFailures::Counted, cancelled, std::move(on_counts));
}

Watch TaskQueue::observe(Callback<TaskCounts> on_change) const {
  if (state_->engine->refuse(on_change)) return {};
  const library::Cancelled cancelled = library::new_task_flag();
  return library::observe_task_counts(*state_, tasks::Tally::DeletedFailures::Forgotten, cancelled,
                                      library::to_task_callback(*state_->engine, cancelled, std::move(on_change)));
}

}  // namespace witan
