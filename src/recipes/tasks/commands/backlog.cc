// `witan task limit`, `purge` and `cancel --all`.
#include <algorithm>
#include <future>
#include <memory>
#include <optional>
#include <ranges>
#include <span>
#include <string>
#include <vector>

#include <fmt/format.h>

#include "foundation/wire/json_object.h"
#include "program/cli/actions.h"
#include "program/cli/key_text.h"
#include "program/cli/terminal.h"
#include "recipes/tasks/commands/actions.h"

namespace witan::cli {
namespace {

constexpr size_t kCancellationsAtOnce = 64;  // one transaction

// Cancels the tasks at once, and prints their ids. Returns the exit code.
int cancel_together(const TaskQueue& queue, const ClientCommand& command, std::span<const std::string> ids) {
  std::vector<std::future<Result<>>> answers;
  for (const std::string& id : ids) {
    const auto promise = std::make_shared<std::promise<Result<>>>();
    answers.push_back(promise->get_future());
    queue.cancel(id, [promise](const Result<>& result) { promise->set_value(result); });
  }
  int exit_code = kDone;
  for (size_t i = 0; i < ids.size(); ++i) {
    const Result<> cancelled = answers[i].get();
    if (cancelled) {
      exit_code = std::max(exit_code, print_task_id(command, ids[i]));
    } else if (exit_code == kDone) {
      // A task that has ended since the listing needs no cancellation.
      const Result<TaskInfo> task = queue.get(ids[i]);
      const bool has_ended = task ? !is_unfinished(*task) : task.error().code == Code::NotFound;
      if (!has_ended) exit_code = fail_with(command, "cancel " + one_line_of(ids[i]), cancelled.error());
    }
  }
  return exit_code;
}

}  // namespace

int cancel_all_tasks(const TaskQueue& queue, const ClientCommand& command) {
  const Result<TaskListing> listing = queue.list();
  if (!listing) return fail_reading(command, "list the tasks", listing.error());
  const Result<> exists = check_queue_exists(queue, listing);
  if (!exists) return fail_with_task(command, "cancel the tasks", exists.error());
  // The youngest task comes first, so that a dependant is cancelled before its dependency makes it fail.
  std::vector<std::string> ids;
  for (const TaskInfo& task : std::views::reverse(listing->tasks)) {
    if (is_unfinished(task)) ids.push_back(task.id);
  }
  for (size_t begin = 0; begin < ids.size(); begin += kCancellationsAtOnce) {
    const size_t count = std::min(kCancellationsAtOnce, ids.size() - begin);
    const int exit_code = cancel_together(queue, command, std::span(ids).subspan(begin, count));
    if (exit_code != kDone) return exit_code;
  }
  return kDone;
}

int limit_tasks(const Client& client, const ClientCommand& command, const Arguments& arguments) {
  const TaskQueue queue(client, arguments.text("QUEUE"));
  std::optional<uint64_t> limit;
  if (arguments.has("N")) limit = arguments.number("N", 0);
  if (limit || arguments.has("--remove")) {
    const Result<> changed = queue.set_limit(limit);
    if (!changed) return fail_with(command, "change the limit", changed.error());
    if (!command.json) return kDone;
  } else {
    const Result<std::optional<uint64_t>> stored = queue.limit();
    if (!stored) return fail_reading(command, "read the limit", stored.error());
    limit = *stored;
  }
  if (command.json) return print_now(wire::JsonObject().raw("limit", limit ? std::to_string(*limit) : "null").line());
  return print_now(limit ? fmt::format("{}\n", *limit) : "none\n");
}

int purge_tasks(const Client& client, const ClientCommand& command, const Arguments& arguments) {
  const std::string name = arguments.text("--state");
  TaskState state = TaskState::Done;
  if (name == "waiting") state = TaskState::Waiting;
  if (name == "failed") state = TaskState::Failed;
  if (name == "cancelled") state = TaskState::Cancelled;
  const TaskQueue queue(client, arguments.text("QUEUE"));
  std::future<Result<size_t>> answer = std::async(std::launch::async, [&] { return queue.purge(state); });
  const std::future_status status = answer.wait_for(kTaskProgressInterval);
  if (status != std::future_status::ready) print_error("Deleting the tasks. Ctrl-C keeps those that are left.");
  const Result<size_t> deleted = answer.get();
  if (!deleted) return fail_reading(command, "purge the tasks", deleted.error());
  if (*deleted == 0) {
    const Result<> exists = check_queue_exists(queue, queue.list());
    if (!exists) return fail_with_task(command, "purge the tasks", exists.error());
  }
  return print_now(command.json ? wire::JsonObject().field("deleted", *deleted).line()
                                : fmt::format("{} deleted\n", *deleted));
}

}  // namespace witan::cli
