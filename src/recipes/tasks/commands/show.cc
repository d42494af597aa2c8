// `witan task list` and `wait`.
#include <unistd.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <condition_variable>
#include <cstdio>
#include <memory>
#include <mutex>
#include <optional>
#include <string>

#include <fmt/format.h>

#include "client/library/boot_clock.h"
#include "foundation/wire/json.h"
#include "foundation/wire/json_object.h"
#include "program/cli/actions.h"
#include "program/cli/keep_trying.h"
#include "program/cli/key_text.h"
#include "program/cli/terminal.h"
#include "recipes/tasks/commands/actions.h"
#include "recipes/tasks/timetable.h"

namespace witan::cli {
namespace {

std::string task_line(const TaskInfo& task, bool json) {
  if (json) return task_json(task).line();
  return fmt::format("{}\t{}\t{}/{}\t{}\t{}\n", one_line_of(task.id), task_state_name(task.state), task.attempts,
                     task.max_attempts, one_line_of(task.worker), one_line_of(task.error));
}

std::string task_worker_line(const WorkerInfo& worker, bool json) {
  if (!json) {
    std::string line = fmt::format("{}\t{}\t{}", one_line_of(worker.name), worker.running, worker.capacity);
    for (const std::string& tag : worker.tags) line += "\t" + one_line_of(tag);
    return line + "\n";
  }
  wire::JsonObject out;
  out.field("name", worker.name).field("running", worker.running).field("capacity", worker.capacity);
  return out.optional("tags", worker.tags).line();
}

std::string task_progress(const TaskCounts& counts) {
  const bool stalled = counts.workers == 0 && counts.waiting + counts.running > 0;
  return fmt::format("{} done, {} failed, {} cancelled, {} running, {} waiting{}", counts.done, counts.failed,
                     counts.cancelled, counts.running, counts.waiting,
                     stalled ? "; the queue has no worker: start one with `witan task work`" : "");
}

int fail_task_wait() {
  print_error("witan: the time of --wait has passed");
  return kNotObtained;
}

int wait_for_one_task(const Client& client, const TaskQueue& queue, const ClientCommand& command, const std::string& id,
                      Duration limit) {
  Result<TaskInfo> task = queue.get(id);
  if (task && is_unfinished(*task)) {
    print_error(fmt::format("The task {} is {}.", id, task_state_name(task->state)));
    task = queue.wait(id, limit);
  } else if (!task && starts_despite(client, task.error())) {
    task = queue.wait(id, limit);
  }
  if (!task && task.error().code == Code::Timeout) return fail_task_wait();
  if (!task) return fail_with_task(command, "wait for " + one_line_of(id), task.error());
  const bool needs_newline = ::isatty(STDOUT_FILENO) == 1 && !task->result.empty() && !task->result.ends_with('\n');
  const int printed = print_now(command.json ? task_json(*task).bytes("result", task->result).line()
                                             : task->result + (needs_newline ? "\n" : ""));
  if (task->state == TaskState::Done) return printed;
  print_error(task->state == TaskState::Failed ? fmt::format("witan: the task {} has failed: {}", id, task->error)
                                               : fmt::format("witan: the task {} was cancelled", id));
  return kError;
}

// The latest numbers of a queue.
struct TaskProgress {
  std::mutex mutex;
  std::condition_variable over;
  std::optional<TaskCounts> counts;
  std::optional<Result<TaskCounts>> result;  // unlike `counts`, includes the failures whose retention has ended
};

// Returns nothing if `limit` passes first.
std::optional<Result<TaskCounts>> follow_tasks(const TaskQueue& queue, Duration limit, Duration timeout) {
  const Instant end = library::boot_now() + limit;
  const auto progress = std::make_shared<TaskProgress>();
  const Watch watch = queue.observe([progress](const Result<TaskCounts>& counts) {
    const std::lock_guard lock(progress->mutex);
    if (counts && counts->waiting + counts->running > 0) progress->counts = *counts;
  });
  const Watch idle = queue.on_idle([progress](Result<TaskCounts> result) {
    const std::lock_guard lock(progress->mutex);
    progress->result = std::move(result);
    progress->over.notify_one();
  });
  std::unique_lock lock(progress->mutex);
  std::optional<TaskCounts> shown;
  while (true) {
    const Duration left = std::max<Duration>(end - library::boot_now(), milliseconds(10));
    progress->over.wait_for(lock, std::min(left, kTaskProgressInterval), [&] { return progress->result.has_value(); });
    if (progress->result) return progress->result;
    if (progress->counts != shown) print_error(task_progress(*progress->counts));
    shown = progress->counts;
    // Even the shortest limit waits for the first numbers.
    if (library::boot_now() >= (shown ? end : end + timeout)) return {};
  }
}

int wait_for_all_tasks(const TaskQueue& queue, const ClientCommand& command, Duration limit) {
  const std::optional<Result<TaskCounts>> last =
      follow_tasks(queue, limit, Wait(command.connection.options.timeout).limit());
  if (!last) return fail_task_wait();
  if (!*last) return fail_reading(command, "follow the tasks", last->error());
  const TaskCounts& counts = **last;
  if (counts == TaskCounts()) {
    const Result<> exists = check_queue_exists(queue, queue.list());
    if (!exists) return fail_with_task(command, "wait for the tasks", exists.error());
  }
  wire::JsonObject json;
  json.field("done", counts.done).field("failed", counts.failed).field("cancelled", counts.cancelled);
  const int printed = print_now(command.json ? json.line() : task_progress(counts) + "\n");
  if (counts == TaskCounts{.workers = counts.workers}) print_error("witan: the queue has no tasks");
  if (counts.ignored > 0) {
    print_error(fmt::format("witan: {} keys of the queue are ignored; `witan task list` names them", counts.ignored));
  }
  if (counts.failed + counts.cancelled == 0) return printed;
  print_error("witan: not all tasks are done; `witan task list` shows their errors");
  return kError;
}

}  // namespace

wire::JsonObject task_json(const TaskInfo& task) {
  const WallTime not_before{task.not_before.time_since_epoch() / milliseconds(1)};
  wire::JsonObject out;
  out.field("id", task.id).field("state", task_state_name(task.state)).field("priority", task.priority);
  out.optional("tags", task.tags).optional("after", task.after).field("generation", task.generation);
  out.field("attempts", task.attempts).field("max_attempts", task.max_attempts);
  if (task.state == TaskState::Waiting && not_before.ms != 0) out.field("not_before", wire::time_text(not_before));
  return out.optional("worker", task.worker).optional("error", task.error);
}

Result<> check_queue_exists(const TaskQueue& queue, const Result<TaskListing>& listing) {
  if (!listing) return listing.error();
  const auto& [all_tasks, schedules, workers, ignored] = *listing;
  if (!all_tasks.empty() || !schedules.empty() || !workers.empty() || !ignored.empty()) return {};
  const std::optional<uint64_t> limit = TRY(queue.limit());
  if (limit) return {};
  return fail(Code::NotFound,
              "the queue has no tasks, workers, schedules or limit, so it does not exist: check its name");
}

void note_missing_queue(const TaskQueue& queue, const Result<TaskListing>& listing) {
  const Result<> exists = check_queue_exists(queue, listing);
  if (!exists && exists.error().code == Code::NotFound) print_error("witan: " + exists.error().message);
}

int list_tasks(const Client& client, const ClientCommand& command, const Arguments& arguments) {
  using enum TaskState;
  const std::string state = arguments.text("--state");
  if (!state.empty() &&
      std::ranges::count(std::array{Waiting, Running, Done, Failed, Cancelled}, state, task_state_name) == 0) {
    return fail_usage("--state must be waiting, running, done, failed or cancelled");
  }
  const TaskQueue queue(client, arguments.text("QUEUE"));
  const Result<TaskListing> listing = queue.list();
  if (!listing) return fail_reading(command, "list the tasks", listing.error());
  note_missing_queue(queue, listing);
  std::string lines;
  if (arguments.has("--workers")) {
    for (const WorkerInfo& worker : listing->workers) lines += task_worker_line(worker, command.json);
  } else {
    for (const TaskInfo& task : listing->tasks) {
      if (state.empty() || state == task_state_name(task.state)) lines += task_line(task, command.json);
    }
  }
  for (const std::string& key : listing->ignored) print_error("witan: ignored the key " + key);
  return print_now(lines);
}

int wait_for_tasks(const Client& client, const ClientCommand& command, const Arguments& arguments) {
  const TaskQueue queue(client, arguments.text("QUEUE"));
  const Duration limit = Wait(arguments.duration("--wait", Duration::max())).limit();
  if (arguments.has("ID")) return wait_for_one_task(client, queue, command, arguments.text("ID"), limit);
  if (const Result<> found = check_start(client); !found) {
    return fail_reading(command, "follow the tasks", found.error());
  }
  return wait_for_all_tasks(queue, command, limit);
}

}  // namespace witan::cli
