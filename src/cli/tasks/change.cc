// `witan task submit`, `cancel`, `retry` and `schedule`.
#include <unistd.h>

#include <cstdio>
#include <string>
#include <utility>

#include <fmt/format.h>

#include "cli/actions.h"
#include "cli/key_text.h"
#include "cli/tasks/actions.h"
#include "cli/terminal.h"
#include "os/input_file.h"
#include "tasks/records.h"
#include "wire/json.h"

namespace witan::cli {
namespace {

int fail_task_usage(std::string_view text) {
  print_error(fmt::format("witan: {}", text));
  return kUsage;
}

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
  return command.json ? print_now(fmt::format("{{{}}}\n", json_field(field, name))) : kDone;
}

int retry_failed_tasks(const TaskQueue& queue, const ClientCommand& command) {
  const Result<TaskListing> listing = queue.list();
  if (!listing) return fail_reading(command, "list the tasks", listing.error());
  int exit_code = kDone;
  // The oldest task comes first, so each task follows its dependencies.
  for (const TaskInfo& task : listing->tasks) {
    if (task.state != TaskState::Failed) continue;
    if (const Result<> retried = queue.retry(task.id); !retried) {
      exit_code = fail_with(command, "retry " + one_line_of(task.id), retried.error());
      if (retried.error().code != Code::NotFound && retried.error().code != Code::Refused) break;
    } else if ((command.json ? print_task_change(command, "id", task.id) : print_now(task.id + "\n")) != kDone) {
      return kError;
    }
  }
  return exit_code;
}

int print_task_schedules(const TaskQueue& queue, const ClientCommand& command) {
  const Result<TaskListing> listing = queue.list();
  if (!listing) return fail_reading(command, "list the schedules", listing.error());
  std::string lines;
  for (const TaskSchedule& each : listing->schedules) {
    const std::string kind = each.cron.empty() ? "every" : "cron";
    const std::string when = each.cron.empty() ? wire::duration_text(each.every) : each.cron;
    lines += command.json ? fmt::format("{{{},{},{}}}\n", json_field("name", each.name), json_field(kind, when),
                                        json_field("data", each.task.data))
                          : fmt::format("{}\t{} {}\t{}\n", one_line_of(each.name), kind, one_line_of(when),
                                        one_line_of(each.task.data));
  }
  return print_now(lines);
}

}  // namespace

int fail_with_task(const ClientCommand& command, std::string_view task, const Error& error) {
  fail_with(command, task, error);
  return error.code == Code::NotFound ? kMissing : kError;
}

int submit_task(const Client& client, const ClientCommand& command, const Arguments& arguments) {
  Result<TaskSpec> task = task_of(arguments);
  if (!task) return fail_with(command, "read the data", task.error());
  const Result<SubmittedTask> submitted = TaskQueue(client, arguments.text("QUEUE")).submit(*std::move(task));
  if (!submitted) return fail_with_task(command, "submit the task", submitted.error());
  if (command.json) {
    return print_now(fmt::format("{{{},\"existed\":{}}}\n", json_field("id", submitted->id), submitted->existed));
  }
  if (submitted->existed) print_error(fmt::format("The task {} exists already and was not changed.", submitted->id));
  return print_now(submitted->id + "\n");
}

int cancel_task(const Client& client, const ClientCommand& command, const Arguments& arguments) {
  const std::string id = arguments.text("ID");
  const Result<> cancelled = TaskQueue(client, arguments.text("QUEUE")).cancel(id);
  if (!cancelled) return fail_with_task(command, "cancel " + one_line_of(id), cancelled.error());
  return print_task_change(command, "id", id);
}

int retry_tasks(const Client& client, const ClientCommand& command, const Arguments& arguments) {
  if (arguments.has("ID") == arguments.has("--failed")) return fail_task_usage("retry needs either an ID or --failed");
  const TaskQueue queue(client, arguments.text("QUEUE"));
  if (arguments.has("--failed")) return retry_failed_tasks(queue, command);
  const std::string id = arguments.text("ID");
  const Result<> retried = queue.retry(id);
  if (!retried) return fail_with_task(command, "retry " + one_line_of(id), retried.error());
  return print_task_change(command, "id", id);
}

int schedule_tasks(const Client& client, const ClientCommand& command, const Arguments& arguments) {
  const TaskQueue queue(client, arguments.text("QUEUE"));
  const int actions = arguments.has("--every") + arguments.has("--cron") + arguments.has("--remove");
  if (!arguments.has("NAME") && actions == 0) return print_task_schedules(queue, command);
  if (!arguments.has("NAME") || actions != 1) {
    return fail_task_usage("a schedule needs a NAME and one of --every, --cron and --remove");
  }
  const std::string name = arguments.text("NAME");
  Result<TaskSpec> task = task_of(arguments);
  if (!task) return fail_with(command, "read the data", task.error());
  const Result<> changed = arguments.has("--remove") ? queue.unschedule(name)
                                                     : queue.schedule({.name = name,
                                                                       .every = arguments.duration("--every", {}),
                                                                       .cron = arguments.text("--cron"),
                                                                       .task = *std::move(task)});
  if (!changed) return fail_with_task(command, "change the schedule " + one_line_of(name), changed.error());
  return print_task_change(command, "name", name);
}

}  // namespace witan::cli
