// `witan task schedule`.
#include <string>
#include <utility>
#include <vector>

#include <fmt/format.h>

#include "foundation/wire/json_object.h"
#include "program/cli/actions.h"
#include "program/cli/key_text.h"
#include "program/cli/terminal.h"
#include "recipes/tasks/commands/actions.h"

namespace witan::cli {
namespace {

std::string task_schedule_line(const ClientCommand& command, const TaskScheduleInfo& info) {
  const auto& [schedule, error] = info;
  const std::string kind = schedule.cron.empty() ? "every" : "cron";
  std::string when = schedule.cron.empty() ? wire::duration_text(schedule.every) : schedule.cron;
  if (command.json) {
    wire::JsonObject out;
    out.bytes("name", schedule.name).bytes(kind, when).bytes("data", schedule.task.data);
    if (!schedule.time_zone.empty()) out.bytes("time_zone", schedule.time_zone);
    if (schedule.overlap == TaskOverlap::Skip) out.bytes("overlap", "skip");
    if (!error.empty()) out.bytes("error", error);
    return out.line();
  }
  if (!schedule.time_zone.empty()) when += " in " + schedule.time_zone;
  if (schedule.overlap == TaskOverlap::Skip) when += ", overlap skip";
  return fmt::format("{}\t{} {}\t{}\n", one_line_of(schedule.name), kind, one_line_of(when),
                     one_line_of(schedule.task.data));
}

void warn_of_stalled_schedules(const std::vector<TaskScheduleInfo>& schedules) {
  for (const TaskScheduleInfo& info : schedules) {
    if (info.error.empty()) continue;
    print_error(fmt::format("witan: the schedule {} does not tick, because {}", info.schedule.name, info.error));
  }
}

int print_task_schedules(const TaskQueue& queue, const ClientCommand& command) {
  const Result<std::vector<TaskScheduleInfo>> schedules = queue.schedules();
  if (!schedules) return fail_reading(command, "list the schedules", schedules.error());
  warn_of_stalled_schedules(*schedules);
  std::string lines;
  for (const TaskScheduleInfo& info : *schedules) lines += task_schedule_line(command, info);
  return print_now(lines);
}

Result<> set_task_schedule(const TaskQueue& queue, const Arguments& arguments, TaskSpec task) {
  TaskSchedule schedule{.name = arguments.text("NAME"),
                        .every = arguments.duration("--every", {}),
                        .cron = arguments.text("--cron"),
                        .task = std::move(task),
                        .time_zone = arguments.text("--time-zone"),
                        .overlap = arguments.text("--overlap") == "skip" ? TaskOverlap::Skip : TaskOverlap::Allow};
  TRY(queue.schedule(std::move(schedule)));
  // The schedule is stored, so a failure of this read is no failure of the command.
  const Result<std::vector<TaskScheduleInfo>> schedules = queue.schedules();
  if (schedules) warn_of_stalled_schedules(*schedules);
  return {};
}

}  // namespace

int schedule_tasks(const Client& client, const ClientCommand& command, const Arguments& arguments) {
  const TaskQueue queue(client, arguments.text("QUEUE"));
  const int actions = arguments.has("--every") + arguments.has("--cron") + arguments.has("--remove");
  if (!arguments.has("NAME") && actions == 0) return print_task_schedules(queue, command);
  if (!arguments.has("NAME") || actions != 1) {
    return fail_usage("a schedule needs a NAME and one of --every, --cron and --remove");
  }
  const std::string name = arguments.text("NAME");
  Result<TaskSpec> task = task_of(arguments);
  if (!task) return fail_with(command, "read the data", task.error());
  const Result<> changed =
      arguments.has("--remove") ? queue.unschedule(name) : set_task_schedule(queue, arguments, *std::move(task));
  if (!changed) return fail_with_task(command, "change the schedule " + one_line_of(name), changed.error());
  return print_task_change(command, "name", name);
}

}  // namespace witan::cli
