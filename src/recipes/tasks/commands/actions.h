// The subcommands of `witan task`. Each function returns the exit code.
#pragma once

#include <string>
#include <string_view>

#include "foundation/wire/json_object.h"
#include "program/cli/client_command.h"
#include "program/cli/subcommand.h"
#include "witan/tasks.h"

namespace witan::cli {

int submit_task(const Client& client, const ClientCommand& command, const Arguments& arguments);
int cancel_task(const Client& client, const ClientCommand& command, const Arguments& arguments);
int retry_tasks(const Client& client, const ClientCommand& command, const Arguments& arguments);
int schedule_tasks(const Client& client, const ClientCommand& command, const Arguments& arguments);
int limit_tasks(const Client& client, const ClientCommand& command, const Arguments& arguments);
int purge_tasks(const Client& client, const ClientCommand& command, const Arguments& arguments);
int list_tasks(const Client& client, const ClientCommand& command, const Arguments& arguments);
int show_task(const Client& client, const ClientCommand& command, const Arguments& arguments);
int wait_for_tasks(const Client& client, const ClientCommand& command, const Arguments& arguments);
int work_on_tasks(const Client& client, const ClientCommand& command, const Arguments& arguments);

// `submit` with --lines or --from. `settings` has the flags that apply to each line.
int submit_task_file(const TaskQueue& queue, const ClientCommand& command, const Arguments& arguments,
                     TaskSpec settings);
int cancel_all_tasks(const TaskQueue& queue, const ClientCommand& command);

// ---- Parts that the subcommands share

inline constexpr Duration kTaskProgressInterval = seconds(1);

inline bool is_unfinished(const TaskInfo& task) {
  return task.state == TaskState::Waiting || task.state == TaskState::Running;
}
// The task that DATA and the flags describe. Reads standard input for "-". Errors: Invalid.
Result<TaskSpec> task_of(const Arguments& arguments);
// The fields that `list`, `show` and `wait` print. The object is still open.
wire::JsonObject task_json(const TaskInfo& task);
std::string submitted_line(const ClientCommand& command, const SubmittedTask& task);
// Prints the name of what has changed, with --json only.
int print_task_change(const ClientCommand& command, std::string_view field, std::string_view name);
// Prints one of several tasks that have changed.
int print_task_id(const ClientCommand& command, const std::string& id);
// Errors: that of the listing; NotFound if the listing is empty and the queue has no limit.
Result<> check_queue_exists(const TaskQueue& queue, const Result<TaskListing>& listing);
// Prints that NotFound, for a command that succeeds all the same.
void note_missing_queue(const TaskQueue& queue, const Result<TaskListing>& listing);
// As fail_with(), but returns kMissing for a task or schedule that does not exist.
int fail_with_task(const ClientCommand& command, std::string_view task, const Error& error);

}  // namespace witan::cli
