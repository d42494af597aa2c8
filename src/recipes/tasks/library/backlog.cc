// The calls of TaskQueue for large backlogs: submission in bulk, the limit, and purging.
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "recipes/tasks/bulk.h"
#include "recipes/tasks/library/conversions.h"
#include "recipes/tasks/library/queue_state.h"
#include "witan/tasks.h"

namespace witan {
namespace library {
namespace {

using BulkResults = std::vector<Result<bool>>;

struct BulkCall {
  Call<BulkResults> call;
  std::vector<std::string> ids;
};

BulkCall submit_all_call(SharedTaskQueue state, std::vector<TaskSpec> specs) {
  BulkCall made;
  std::vector<tasks::Submission> all;
  all.reserve(specs.size());
  for (TaskSpec& spec : specs) {
    all.push_back(task_submission(std::move(spec)));
    made.ids.push_back(all.back().id);
  }
  made.call = [state = std::move(state), all = std::move(all)](client::Api& api, Done<BulkResults> done) mutable {
    // The callback holds the queue, as that of producer_call() does.
    tasks::submit_all(api.loop(), state->producer.object(), std::move(all),
                      [state, done = std::move(done)](BulkResults results) mutable { done(std::move(results)); });
  };
  return made;
}

std::vector<Result<SubmittedTask>> submitted_tasks(const std::vector<std::string>& ids,
                                                   const Result<BulkResults>& results) {
  std::vector<Result<SubmittedTask>> submitted;
  submitted.reserve(ids.size());
  for (size_t i = 0; i < ids.size(); ++i) {
    const Result<bool> existed = results ? (*results)[i] : Result<bool>(results.error());
    if (existed) {
      submitted.emplace_back(SubmittedTask{ids[i], *existed});
    } else {
      submitted.emplace_back(existed.error());
    }
  }
  return submitted;
}

Call<void> set_task_limit_call(SharedTaskQueue state, std::optional<uint64_t> most) {
  return producer_call<void>(std::move(state), [most](tasks::Producer& producer, Done<void> done) {
    producer.set_limit(most, std::move(done));
  });
}

Call<std::optional<uint64_t>> task_limit_call(const TaskQueueState& state) {
  return [keys = state.keys, timeout = state.engine->timeout()](client::Api& api, Done<std::optional<uint64_t>> done) {
    tasks::read_limit(api, keys, timeout, [done = std::move(done)](const Result<tasks::StoredLimit>& limit) mutable {
      if (!limit) return done(limit.error());
      done(limit->most_unfinished);
    });
  };
}

Call<size_t> purge_tasks_call(SharedTaskQueue state, TaskState purged) {
  return producer_call<size_t>(std::move(state), [purged](tasks::Producer& producer, Done<size_t> done) {
    producer.purge(static_cast<tasks::State>(purged), std::move(done));
  });
}

}  // namespace
}  // namespace library

std::vector<Result<SubmittedTask>> TaskQueue::submit_all(std::vector<TaskSpec> tasks) const {
  library::BulkCall bulk = library::submit_all_call(state_, std::move(tasks));
  return library::submitted_tasks(bulk.ids, state_->engine->wait(std::move(bulk.call)));
}
void TaskQueue::submit_all(std::vector<TaskSpec> tasks, Callable<void(std::vector<Result<SubmittedTask>>)> done) const {
  library::BulkCall bulk = library::submit_all_call(state_, std::move(tasks));
  auto convert = [ids = std::move(bulk.ids), done = std::move(done)](const Result<library::BulkResults>& results) {
    done(library::submitted_tasks(ids, results));
  };
  state_->engine->begin<library::BulkResults>(std::move(bulk.call), std::move(convert));
}

Result<> TaskQueue::set_limit(std::optional<uint64_t> most_unfinished) const {
  return state_->engine->wait(library::set_task_limit_call(state_, most_unfinished));
}
void TaskQueue::set_limit(std::optional<uint64_t> most_unfinished, Callback<void> done) const {
  state_->engine->begin(library::set_task_limit_call(state_, most_unfinished), std::move(done));
}

Result<std::optional<uint64_t>> TaskQueue::limit() const {
  return state_->engine->wait(library::task_limit_call(*state_));
}
void TaskQueue::limit(Callback<std::optional<uint64_t>> done) const {
  state_->engine->begin(library::task_limit_call(*state_), std::move(done));
}

Result<size_t> TaskQueue::purge(TaskState state) const {
  return state_->engine->wait(library::purge_tasks_call(state_, state));
}
void TaskQueue::purge(TaskState state, Callback<size_t> done) const {
  state_->engine->begin(library::purge_tasks_call(state_, state), std::move(done));
}

}  // namespace witan
