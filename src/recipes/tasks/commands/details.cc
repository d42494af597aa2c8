// `witan task show`.
#include <algorithm>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include <absl/strings/str_join.h>
#include <fmt/format.h>

#include "client/library/access.h"
#include "client/library/engine.h"
#include "foundation/wire/json_object.h"
#include "program/cli/actions.h"
#include "program/cli/key_text.h"
#include "recipes/tasks/commands/actions.h"
#include "recipes/tasks/library/conversions.h"
#include "recipes/tasks/producer.h"

namespace witan::cli {
namespace {

// A time that does not apply in the task's state is empty.
struct TaskTimes {
  std::string not_before;
  std::string ended;
  std::string kept_until;
};

TaskTimes times_of_task(const tasks::Record& record) {
  TaskTimes times;
  if (record.state == tasks::State::Waiting && record.not_before.ms != 0) {
    times.not_before = wire::time_text(record.not_before);
  }
  if (tasks::has_ended(record.state)) {
    times.ended = wire::time_text(record.ended);
    times.kept_until = wire::time_text(WallTime{record.ended.ms + record.policy.retention.count()});
  }
  return times;
}

// A time is empty if it is unknown, or still to come.
struct ShownAttempt {
  size_t number = 0;
  std::string worker;
  std::string started;
  std::string ended;
  std::string error;
};

std::vector<ShownAttempt> attempts_of_task(const tasks::Record& record) {
  const auto text_of = [](WallTime time) { return time.ms == 0 ? "" : wire::time_text(time); };
  std::vector<ShownAttempt> attempts;
  attempts.reserve(record.failures.size() + 1);
  for (const tasks::FailedAttempt& one : record.failures) {
    attempts.push_back({0, one.worker_name, text_of(one.started), text_of(one.ended), one.error});
  }
  // The record itself describes an attempt that runs, or that has ended the task.
  const bool is_listed = !record.failures.empty() && record.failures.back().started == record.started;
  if (record.attempts > 0 && record.state != tasks::State::Waiting && !is_listed) {
    attempts.push_back({0, record.worker_name, text_of(record.started), times_of_task(record).ended,
                        record.state == tasks::State::Failed ? record.error : ""});
  }
  size_t number = std::max<size_t>(record.attempts, attempts.size()) - attempts.size();
  for (ShownAttempt& one : attempts) one.number = ++number;
  return attempts;
}

std::string task_details_json(const std::string& id, const tasks::Stored& task) {
  const TaskTimes times = times_of_task(task.record);
  wire::JsonObject out = task_json(library::task_info(id, task.record));
  out.optional("ended", times.ended).optional("kept_until", times.kept_until);
  out.list("history", attempts_of_task(task.record), [](const ShownAttempt& one) {
    wire::JsonObject item;
    item.field("attempt", one.number).field("worker", one.worker).optional("started", one.started);
    return item.optional("ended", one.ended).optional("error", one.error).text();
  });
  return out.bytes("data", task.data).bytes("result", task.result).line();
}

// Each value is escaped to one line, so that the bytes of a task cannot imitate a field or control the terminal.
std::string task_details_text(const std::string& id, const tasks::Stored& task) {
  const tasks::Record& record = task.record;
  const TaskTimes times = times_of_task(record);
  std::string text;
  const auto add = [&text](std::string_view name, std::string_view value) {
    if (!value.empty()) text += fmt::format("{:12}{}\n", name, one_line_of(value));
  };
  add("id", id);
  add("state", tasks::state_name(record.state));
  add("attempts", fmt::format("{}/{}", record.attempts, record.policy.max_attempts));
  add("priority", std::to_string(record.policy.priority));
  add("tags", absl::StrJoin(record.policy.tags, ", "));
  add("after", absl::StrJoin(record.after, ", "));
  add("worker", record.worker_name);
  add("not before", times.not_before);
  add("ended", times.ended);
  add("kept until", times.kept_until);
  for (const ShownAttempt& one : attempts_of_task(record)) {
    add(fmt::format("attempt {}", one.number),
        fmt::format("{} to {} on {}{}{}", one.started.empty() ? "?" : one.started,
                    one.ended.empty() ? "now" : one.ended, one.worker, one.error.empty() ? "" : ": ", one.error));
  }
  add("last error", record.error);
  add("data", task.data);
  add("result", task.result);
  return text;
}

}  // namespace

// Reads the stored record, because the TaskInfo of the library lacks the time of the end.
int show_task(const Client& client, const ClientCommand& command, const Arguments& arguments) {
  const tasks::Keys keys(arguments.text("QUEUE"));
  const std::string id = arguments.text("ID");
  library::Engine& engine = *library::Access::engine(client);
  const Result<tasks::Stored> task = engine.wait<tasks::Stored>(
      [&](client::Api& api, auto done) { tasks::read_task(api, keys, id, engine.timeout(), std::move(done)); });
  const std::string action = fmt::format("show {} of the queue {}", id, arguments.text("QUEUE"));
  if (!task) return fail_reading_named(command, one_line_of(action), task.error());
  return print_now(command.json ? task_details_json(id, *task) : task_details_text(id, *task));
}

}  // namespace witan::cli
