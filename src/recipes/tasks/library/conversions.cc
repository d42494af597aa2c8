#include "recipes/tasks/library/conversions.h"

#include <algorithm>
#include <chrono>
#include <map>
#include <utility>

#include <fmt/format.h>

#include "foundation/os/machine.h"

namespace witan::library {
namespace {

static_assert(static_cast<int>(TaskState::Cancelled) == static_cast<int>(tasks::State::Cancelled));
static_assert(static_cast<int>(TaskOverlap::Skip) == static_cast<int>(tasks::Overlap::Skip));

milliseconds task_span(std::chrono::nanoseconds span) { return std::chrono::ceil<milliseconds>(Wait(span).limit()); }

tasks::Policy task_policy(const TaskSpec& spec) {
  return {.priority = spec.priority,
          .tags = spec.tags,
          .max_attempts = spec.max_attempts,
          .timeout = task_span(spec.timeout),
          .backoff = task_span(spec.backoff),
          .retention = task_span(spec.retention)};
}

TaskSchedule task_schedule(std::string name, const tasks::ScheduleRecord& record) {
  const tasks::Timetable& timetable = record.timetable;
  return {.name = std::move(name),
          .every = timetable.interval(),
          .cron = timetable.expression(),
          .task = task_spec({.id = "", .data = record.data, .policy = record.policy}),
          .time_zone = timetable.zone_name(),
          .overlap = static_cast<TaskOverlap>(record.overlap)};
}

// Collects the keys of a queue in the order of the keys, in which assignments come before workers.
class TaskLister {
 public:
  Result<> add(const tasks::ParsedKey& key, const client::KeyValue& kv) {
    using enum tasks::ParsedKey::Kind;
    const std::string id(key.id);
    const std::string worker(key.worker);
    if (key.kind == Foreign) return fail(Code::Invalid, "a queue has no such key");
    if (key.kind == Assignment) ++running_[worker];
    if (key.kind == Schedule) listing.schedules.push_back(task_schedule(id, TRY(tasks::decode_schedule(kv.value))));
    if (key.kind == Worker) {
      const tasks::WorkerRecord record = TRY(tasks::decode_worker(kv.value));
      workers_.emplace(kv.create_revision, task_worker_info(record, running_[worker]));
    }
    if (key.kind == Task) {
      const tasks::Record record = TRY(tasks::decode_record(kv.value));
      tasks_.emplace(std::pair(kv.create_revision, record.sequence), task_info(id, record));
    }
    return {};
  }
  TaskListing take() {
    for (auto& [age, task] : tasks_) listing.tasks.push_back(std::move(task));
    for (auto& [age, worker] : workers_) listing.workers.push_back(std::move(worker));
    return std::move(listing);
  }

  TaskListing listing;

 private:
  std::multimap<std::pair<Revision, uint64_t>, TaskInfo> tasks_;
  std::multimap<Revision, WorkerInfo> workers_;
  std::map<std::string, int64_t> running_;
};

}  // namespace

tasks::Submission task_submission(TaskSpec spec) {
  if (spec.id.empty()) spec.id = fmt::format("{:016x}{:08x}", os::random_seed(), os::random_seed() >> 32);
  tasks::Policy policy = task_policy(spec);
  return {.id = std::move(spec.id),
          .data = std::move(spec.data),
          .policy = std::move(policy),
          .after = std::move(spec.after),
          .delay = task_span(spec.delay)};
}

TaskSpec task_spec(tasks::Submission task) {
  return {.id = std::move(task.id),
          .data = std::move(task.data),
          .priority = task.policy.priority,
          .tags = std::move(task.policy.tags),
          .after = std::move(task.after),
          .delay = task.delay,
          .max_attempts = static_cast<int>(task.policy.max_attempts),
          .timeout = task.policy.timeout,
          .backoff = task.policy.backoff,
          .retention = task.policy.retention};
}

Result<tasks::ScheduleRecord> task_schedule_record(const TaskSchedule& schedule) {
  const TaskSpec& task = schedule.task;
  if ((schedule.every == Duration::zero()) == schedule.cron.empty()) {
    return fail(Code::Invalid, "a schedule needs either an interval or a cron expression");
  }
  if (!task.id.empty() || !task.after.empty() || task.delay != Duration::zero()) {
    return fail(Code::Invalid, "the task of a schedule cannot have an id, dependencies or a delay");
  }
  std::string text = schedule.cron;
  if (text.empty()) text = fmt::format("{}{}ms", tasks::Timetable::kInterval, task_span(schedule.every).count());
  if (!schedule.time_zone.empty()) {
    TRY(tasks::check_zone_name(schedule.time_zone));
    text = fmt::format("{}{} {}", tasks::Timetable::kZone, schedule.time_zone, text);
  }
  tasks::Timetable timetable = TRY(tasks::Timetable::parse(text));
  return tasks::ScheduleRecord{.timetable = std::move(timetable),
                               .policy = task_policy(task),
                               .data = task.data,
                               .overlap = static_cast<tasks::Overlap>(schedule.overlap)};
}

TaskScheduleInfo task_schedule_info(std::string name, const tasks::ScheduleRecord& record) {
  return {.schedule = task_schedule(std::move(name), record), .error = record.error};
}

TaskInfo task_info(std::string id, tasks::Record record) {
  constexpr auto kLatest = std::chrono::duration_cast<milliseconds>(std::chrono::system_clock::duration::max());
  return {.id = std::move(id),
          .state = static_cast<TaskState>(record.state),
          .priority = record.policy.priority,
          .tags = std::move(record.policy.tags),
          .after = std::move(record.after),
          .generation = static_cast<int>(record.generation),
          .attempts = static_cast<int>(record.attempts),
          .max_attempts = static_cast<int>(record.policy.max_attempts),
          .not_before = std::chrono::system_clock::time_point(std::min(milliseconds(record.not_before.ms), kLatest)),
          .worker = std::move(record.worker_name),
          .error = std::move(record.error),
          .data = {},
          .result = {}};
}

Result<TaskInfo> task_info(std::string id, Result<tasks::Stored> stored) {
  if (!stored) return std::move(stored).error();
  TaskInfo info = task_info(std::move(id), std::move(stored->record));
  info.data = std::move(stored->data);
  info.result = std::move(stored->result);
  return info;
}

WorkerInfo task_worker_info(const tasks::WorkerRecord& worker, int64_t running) {
  return {worker.name, worker.tags, static_cast<int>(worker.capacity), static_cast<int>(running)};
}

TaskCounts task_counts(const tasks::Tally::Counts& counts) {
  const auto& [waiting, running, done, failed, cancelled, workers, unreadable] = counts;
  return {waiting, running, done, failed, cancelled, workers, unreadable};
}

Result<TaskListing> task_listing(const tasks::Keys& keys, Result<client::Listing> listing) {
  if (!listing) return std::move(listing).error();
  TaskLister lister;
  for (const client::KeyValue& kv : listing->kvs) {
    const Result<> added = lister.add(keys.parse(kv.key), kv);
    if (!added) lister.listing.ignored.push_back(fmt::format("{}: {}", kv.key, added.error().message));
  }
  return lister.take();
}

}  // namespace witan::library
