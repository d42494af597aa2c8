// The arguments and help texts of `witan task`.
#include <cstdint>
#include <utility>
#include <vector>

#include "program/cli/keep_trying.h"
#include "program/cli/subcommand.h"
#include "recipes/tasks/commands/actions.h"
#include "recipes/tasks/records.h"

namespace witan::cli {
namespace {

constexpr ExitMeaning kNoSuchTask{"4", "the task or the queue does not exist"};

constexpr std::string_view kTaskSubmitHelp = R"(Examples:
  witan task submit /tasks/mail '{"to":"ann"}' --id order-17
      prints the id; a second command with this id changes nothing
  witan task submit /tasks/build - --id link --after a.o --after b.o < recipe
      reads the data from standard input; the task starts when both other tasks are done
  witan task submit /tasks/mail --lines addresses.txt --id may
      makes the tasks may-1, may-2 and so on, each with one line as its data
  witan task submit /tasks/mail --from tasks.jsonl
      makes a task from each line, such as {"id":"a","data":"ann","priority":5,"after":["b"],"delay":"10m"}
A task may run more than once, and ends exactly once.
)";

constexpr std::string_view kTaskWorkHelp = R"(Examples:
  witan task work /tasks/mail --capacity 4 --keep-trying -- ./send-mail
      runs ./send-mail for each task, four at a time, until a signal ends the worker
  witan task work /tasks/mail --no-retry-on 65 -- ./send-mail
      a task fails at once if ./send-mail exits with 65
The program gets the data on standard input, and WITAN_TASK_ID, WITAN_TASK_ATTEMPT and WITAN_TASK_TOKEN in its
environment. With the exit code 0, its standard output is the result; more than 1 MiB fails the task at once. Any other
exit code fails the attempt, and the end of its standard error is kept. The program and its descendants get SIGTERM,
and SIGKILL two seconds later, if the task is cancelled or times out, or if the worker stops. A task may run more than
once. A line is printed for each attempt.
)";

constexpr std::string_view kTaskWaitHelp = R"(Examples:
  witan task wait /tasks/mail
      shows the progress until no task is waiting or running
  witan task wait /tasks/mail order-17
      prints the result of one task
The exit code is 0 if all are done, 1 if one has failed or was cancelled, 4 for an unknown task or queue, and 124
after --wait.
)";

constexpr std::string_view kTaskListHelp = R"(Examples:
  witan task list /tasks/mail --state failed
      prints a line for each task, oldest first: id, state, attempts, worker and last error, with tabs between them
  witan task list /tasks/mail --workers
      prints a line for each worker, the leader first: name, running tasks, capacity and tags
For an unknown queue, a note goes to standard error and the exit code is 0.
)";

constexpr std::string_view kTaskShowHelp = R"(Examples:
  witan task show /tasks/mail order-17
      prints a line for each field that is set: state, attempts, worker, times, last error, data and result
Values have escapes as in C; --json has the exact bytes. The exit code is 0 in every state, and 4 for an unknown task.
)";

constexpr std::string_view kTaskCancelHelp = R"(Examples:
  witan task cancel /tasks/mail order-17
      stops the task if it runs; the tasks that depend on it fail
  witan task cancel /tasks/mail --all
      cancels all tasks that are waiting or running, and prints their ids
)";

constexpr std::string_view kTaskRetryHelp = R"(Examples:
  witan task retry /tasks/mail order-17
      gives a failed or cancelled task all of its attempts again
  witan task retry /tasks/mail --failed
      retries all failed tasks, also those that failed because of a dependency, and prints their ids
)";

constexpr std::string_view kTaskScheduleHelp = R"(Examples:
  witan task schedule /tasks/backup nightly /var/lib/app --cron '30 4 * * *'
      makes a task with the data /var/lib/app at 04:30 UTC, such as nightly@2030-01-31T04:30:00Z
  witan task schedule /tasks/backup nightly /var/lib/app --cron '30 2 * * *' --time-zone Europe/Berlin
      if the clocks skip 02:30, ticks when they change; if they repeat it, ticks only the first time
  witan task schedule /tasks/backup probe --every 30s --overlap skip
      makes no task while the last one is waiting or running
  witan task schedule /tasks/backup probe --remove
  witan task schedule /tasks/backup
      prints the schedules
Ticks that pass while the queue has no worker make one task.
)";

constexpr std::string_view kTaskLimitHelp = R"(Examples:
  witan task limit /tasks/mail 10000
      submissions fail while 10,000 tasks are waiting or running
  witan task limit /tasks/mail --remove
  witan task limit /tasks/mail
      prints the limit, or none
)";

constexpr std::string_view kTaskPurgeHelp = R"(Examples:
  witan task purge /tasks/mail --state done
      deletes the tasks that are done, with their data and results; their ids can then be submitted again
  witan task purge /tasks/mail --state waiting
      discards the backlog without a trace; unlike cancel, this needs no space
Ended tasks that a dependant needs stay. The command works without a worker, and at a full quota.
)";

using TaskKind = Parameter::Kind;

constexpr Parameter kTaskQueue{"QUEUE", TaskKind::Name, "the queue; its keys are below QUEUE/", {}, true};

// Adds the flags that submit and schedule share.
std::vector<Parameter> with_task_settings(std::vector<Parameter> own) {
  own.insert(
      own.end(),
      {{"--priority", TaskKind::Number, "higher priorities start first (default 0)", "N", false, INT32_MIN},
       {"--tag", TaskKind::Texts, "a tag that the worker must have; may be repeated", "TAG"},
       {"--attempts", TaskKind::Number, "limit of attempts, with those of dead workers (default 3)", "N", false, 1,
        tasks::kMaxAttempts},
       {"--attempt-timeout", TaskKind::Duration, "longest time of one attempt (default 1h)", "DURATION", false, 1},
       {"--backoff", TaskKind::Duration, "pause after a failed attempt, which then doubles (default 1s)", "DURATION"},
       {"--retention", TaskKind::Duration, "time for which an ended task stays (default 24h)", "DURATION", false,
        1000}});
  return own;
}

Subcommand task_submit_command() {
  return {
      .name = "submit",
      .summary = "Add one task or many to a queue.",
      .help = kTaskSubmitHelp,
      .parameters = with_task_settings(
          {kTaskQueue,
           {"DATA", TaskKind::Text, "the data for the worker; - reads standard input"},
           {"--lines", TaskKind::Name, "a file with the data of a task on each line; - is standard input", "FILE"},
           {"--from", TaskKind::Name, "a file with a task as JSON on each line; - is standard input", "FILE"},
           {"--id", TaskKind::Name, "the id of the task, or the prefix of line numbers (default: a random id)", "ID"},
           {"--after", TaskKind::Texts, "an earlier task that must be done first; may be repeated", "ID"},
           {"--delay", TaskKind::Duration, "time before the first attempt", "DURATION"}}),
      .run = submit_task,
      .exit_codes = {{"4", "a dependency does not exist"}},
      .rules = {
          {"DATA --lines --from", Subcommand::Rule::ExactlyOne, "", "submit needs one of DATA, --lines and --from"}}};
}

Subcommand task_work_command() {
  return {.name = "work",
          .summary = "Run a program for each task of a queue.",
          .help = kTaskWorkHelp,
          .parameters = {kTaskQueue,
                         {"--ttl", TaskKind::Duration,
                          "time after which the tasks of this worker return if this machine fails (default 10s)",
                          "DURATION", false, 1000},
                         {"--capacity", TaskKind::Number, "tasks that run at once (default 1)", "N", false, 1,
                          tasks::kMaxCapacity},
                         {"--tag", TaskKind::Texts, "a tag of this worker; may be repeated", "TAG"},
                         {"--name", TaskKind::Name, "the name of this worker (default HOST:PID)", "NAME"},
                         {"--no-retry-on", TaskKind::Texts,
                          "exit codes that fail a task without further attempts, such as 64,65", "CODES"},
                         {"--grace", TaskKind::Duration,
                          "time for which running tasks may continue after a signal (default 0s)", "DURATION"},
                         kKeepTrying},
          .program = Subcommand::Program::Required,
          .run = work_on_tasks,
          .exit_codes = {kProgramNotExecutable, kProgramNotFound}};
}

Subcommand task_schedule_command() {
  return {.name = "schedule",
          .summary = "Make tasks at regular times, or print or remove schedules.",
          .help = kTaskScheduleHelp,
          .parameters = with_task_settings(
              {kTaskQueue,
               {"NAME", TaskKind::Name, "the schedule"},
               {"DATA", TaskKind::Text, "the data of each task; - reads standard input"},
               {"--every", TaskKind::Duration, "the interval, in whole seconds", "DURATION", false, 1000},
               {"--cron", TaskKind::Name, "minute, hour, day, month and day of the week, or an alias such as @daily",
                "FIELDS"},
               {"--time-zone", TaskKind::Name, "the zone of --cron, such as Europe/Berlin (default UTC)", "ZONE"},
               {"--overlap", TaskKind::Choice, "for a tick while the last task is unfinished (default allow)",
                "allow|skip"},
               {"--remove", TaskKind::Switch, "delete the schedule"}}),
          .run = schedule_tasks,
          .exit_codes = {{"4", "the schedule does not exist"}},
          .rules = {{"DATA --time-zone --overlap --priority --tag --attempts --attempt-timeout --backoff --retention",
                     Subcommand::Rule::IdleWithout, "--every --cron"}}};
}

Subcommand task_show_command() {
  return {.name = "show",
          .summary = "Print one task with its data and its result.",
          .help = kTaskShowHelp,
          .parameters = {kTaskQueue, {"ID", TaskKind::Name, "the task", {}, true}},
          .run = show_task,
          .exit_codes = {kNoSuchTask}};
}

Subcommand task_limit_command() {
  return {.name = "limit",
          .summary = "Set, remove or print the limit of a queue's unfinished tasks.",
          .help = kTaskLimitHelp,
          .parameters = {kTaskQueue,
                         {"N", TaskKind::Number, "the most tasks that are waiting or running"},
                         {"--remove", TaskKind::Switch, "delete the limit"}},
          .run = limit_tasks,
          .rules = {{"N", Subcommand::Rule::Excludes, "--remove", "limit takes either N or --remove"}}};
}

Subcommand task_purge_command() {
  return {.name = "purge",
          .summary = "Delete ended tasks before the end of their retention, or waiting tasks.",
          .help = kTaskPurgeHelp,
          .parameters = {kTaskQueue,
                         {"--state", TaskKind::Choice, "the tasks to delete", "done|failed|cancelled|waiting", true}},
          .run = purge_tasks,
          .exit_codes = {kNoSuchTask}};
}

}  // namespace

CommandFamily task_commands() {
  Subcommand wait{
      .name = "wait",
      .summary = "Wait until all tasks of a queue have ended, or print the result of one.",
      .help = kTaskWaitHelp,
      .parameters = {kTaskQueue,
                     {"ID", TaskKind::Name, "the task (default: all)"},
                     {"--wait", TaskKind::Duration, "longest time to wait (default: no limit)", "DURATION"},
                     kKeepTrying},
      .run = wait_for_tasks,
      .exit_codes = {{"1", "a task has failed or was cancelled, or an error"}, kNoSuchTask, kWaitHasPassed}};
  Subcommand list{.name = "list",
                  .summary = "Print the tasks or the workers of a queue.",
                  .help = kTaskListHelp,
                  .parameters = {kTaskQueue,
                                 {"--state", TaskKind::Name, "waiting, running, done, failed or cancelled", "STATE"},
                                 {"--workers", TaskKind::Switch, "print the workers instead"}},
                  .run = list_tasks,
                  .rules = {{"--state", Subcommand::Rule::IdleWith, "--workers"}}};
  Subcommand cancel{.name = "cancel",
                    .summary = "End a task that is waiting or running.",
                    .help = kTaskCancelHelp,
                    .parameters = {kTaskQueue,
                                   {"ID", TaskKind::Name, "the task"},
                                   {"--all", TaskKind::Switch, "all tasks that are waiting or running"}},
                    .run = cancel_task,
                    .exit_codes = {kNoSuchTask},
                    .rules = {{"ID --all", Subcommand::Rule::ExactlyOne, "", "cancel needs either an ID or --all"}}};
  Subcommand retry{
      .name = "retry",
      .summary = "Run failed or cancelled tasks again.",
      .help = kTaskRetryHelp,
      .parameters = {kTaskQueue,
                     {"ID", TaskKind::Name, "the task"},
                     {"--failed", TaskKind::Switch, "all tasks that have failed"}},
      .run = retry_tasks,
      .exit_codes = {{"4", "the task does not exist"}},
      .rules = {{"ID --failed", Subcommand::Rule::ExactlyOne, "", "retry needs either an ID or --failed"}}};
  return {.name = "task",
          .summary = "Submit tasks, and run them on a group of workers.",
          .subcommands = {task_submit_command(), task_work_command(), std::move(wait), std::move(list),
                          task_show_command(), std::move(cancel), std::move(retry), task_schedule_command(),
                          task_limit_command(), task_purge_command()}};
}

}  // namespace witan::cli
