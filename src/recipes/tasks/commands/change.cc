// `witan task submit`, `cancel` and `retry`.
#include <unistd.h>

#include <cstdio>
#include <string>
#include <utility>

#include <fmt/format.h>

#include "foundation/os/input_file.h"
#include "foundation/wire/json_object.h"
#include "program/cli/actions.h"
#include "program/cli/key_text.h"
#include "program/cli/terminal.h"
#include "recipes/tasks/commands/actions.h"
#include "recipes/tasks/intake.h"
#include "recipes/tasks/records.h"

namespace witan::cli {
namespace {

int retry_failed_tasks(const TaskQueue& queue, const ClientCommand& command) {
  const Result<TaskListing> listing = queue.list();
  if (!listing) return fail_reading(command, "list the tasks", listing.error());
  if (const Result<> exists = check_queue_exists(queue, listing); !exists) {
    return fail_reading_named(command, "retry the failed tasks", exists.error());
  }
  int exit_code = kDone;
  // The oldest task comes first, so each task follows its dependencies.
  for (const TaskInfo& task : listing->tasks) {
    if (task.state != TaskState::Failed) continue;
    if (const Result<> retried = queue.retry(task.id); !retried) {
      exit_code = fail_with(command, "retry " + one_line_of(task.id), retried.error());
      if (retried.error().code != Code::NotFound && retried.error().code != Code::Refused) break;
    } else if (print_task_id(command, task.id) != kDone) {
      return kError;
    }
  }
  return exit_code;
}

}  // namespace

Result<TaskSpec> task_of(const Arguments& arguments) {
  TaskSpec task{.id = arguments.text("--id"), .data = arguments.text("DATA")};
  if (task.data == "-") {
    if (::isatty(STDIN_FILENO) == 1) std::fputs("Type the data, and end it with Ctrl-D:\n", stderr);
    Result<std::string> input = os::read_to_end(STDIN_FILENO, tasks::kMaxData >> 20);
    if (!input) return fail(Code::Invalid, "standard input: " + input.error().message);
    task.data = *std::move(input);
  }
  task.priority = static_cast<int32_t>(arguments.number("--priority", task.priority));
  task.tags = arguments.all("--tag");
  task.after = arguments.all("--after");
  task.delay = arguments.duration("--delay", task.delay);
  task.max_attempts = static_cast<int>(arguments.number("--attempts", task.max_attempts));
  task.timeout = arguments.duration("--attempt-timeout", task.timeout);
  task.backoff = arguments.duration("--backoff", task.backoff);
  task.retention = arguments.duration("--retention", task.retention);
  return task;
}

int print_task_change(const ClientCommand& command, std::string_view field, std::string_view name) {
  return command.json ? print_now(wire::JsonObject().bytes(field, name).line()) : kDone;
}

int print_task_id(const ClientCommand& command, const std::string& id) {
  return command.json ? print_task_change(command, "id", id) : print_now(id + "\n");
}

std::string submitted_line(const ClientCommand& command, const SubmittedTask& task) {
  if (!command.json) return task.id + "\n";
  return wire::JsonObject().bytes("id", task.id).field("existed", task.existed).line();
}

int fail_with_task(const ClientCommand& command, std::string_view task, const Error& error) {
  // The advice for Exhausted is about the limits of the servers.
  if (error.message.starts_with(tasks::kQueueIsFull)) return fail_with(command, task, {Code::Refused, error.message});
  return fail_with_named(command, task, error);
}

int submit_task(const Client& client, const ClientCommand& command, const Arguments& arguments) {
  Result<TaskSpec> task = task_of(arguments);
  if (!task) return fail_with(command, "read the data", task.error());
  const TaskQueue queue(client, arguments.text("QUEUE"));
  if (!arguments.has("DATA")) return submit_task_file(queue, command, arguments, *std::move(task));
  const Result<SubmittedTask> submitted = queue.submit(*std::move(task));
  if (!submitted) return fail_with_task(command, "submit the task", submitted.error());
  if (submitted->existed && !command.json) {
    print_error(fmt::format("The task {} exists already and was not changed.", submitted->id));
  }
  return print_now(submitted_line(command, *submitted));
}

int cancel_task(const Client& client, const ClientCommand& command, const Arguments& arguments) {
  const TaskQueue queue(client, arguments.text("QUEUE"));
  if (arguments.has("--all")) return cancel_all_tasks(queue, command);
  const std::string id = arguments.text("ID");
  const Result<> cancelled = queue.cancel(id);
  if (!cancelled) return fail_with_task(command, "cancel " + one_line_of(id), cancelled.error());
  return print_task_change(command, "id", id);
}

int retry_tasks(const Client& client, const ClientCommand& command, const Arguments& arguments) {
  const TaskQueue queue(client, arguments.text("QUEUE"));
  if (arguments.has("--failed")) return retry_failed_tasks(queue, command);
  const std::string id = arguments.text("ID");
  const Result<> retried = queue.retry(id);
  if (!retried) return fail_with_task(command, "retry " + one_line_of(id), retried.error());
  return print_task_change(command, "id", id);
}

}  // namespace witan::cli
