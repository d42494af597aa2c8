// The calls of TaskQueue that set and list schedules.
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include <fmt/format.h>

#include "client/connection/listing.h"
#include "recipes/tasks/library/conversions.h"
#include "recipes/tasks/library/queue_state.h"
#include "recipes/tasks/library/zones.h"
#include "witan/tasks.h"

namespace witan {
namespace library {
namespace {

// The zone is looked up here, so that a misspelt name is reported to its author.
Result<tasks::ScheduleRecord> checked_schedule_record(const TaskSchedule& schedule) {
  tasks::ScheduleRecord record = TRY(task_schedule_record(schedule));
  const std::string& zone = record.timetable.zone_name();
  if (zone.empty() || find_system_zone(zone)) return record;
  return fail(Code::Invalid, fmt::format("this machine has no time zone {}: check the name, or install tzdata", zone));
}

Call<void> schedule_task_call(SharedTaskQueue state, TaskSchedule schedule) {
  Result<tasks::ScheduleRecord> record = checked_schedule_record(schedule);
  auto start = [name = std::move(schedule.name), record = std::move(record)](tasks::Producer& producer,
                                                                             Done<void> done) mutable {
    if (!record) return done(std::move(record).error());
    producer.schedule(name, *std::move(record), std::move(done));
  };
  return producer_call<void>(std::move(state), std::move(start));
}

Call<client::Listing> list_schedules_call(const TaskQueueState& state) {
  return [prefix = state.keys.schedule(""), timeout = state.engine->timeout()](client::Api& api,
                                                                               Done<client::Listing> done) {
    client::read_all(api, prefix, client::prefix_end(prefix), timeout, std::move(done));
  };
}

Result<std::vector<TaskScheduleInfo>> task_schedule_infos(const tasks::Keys& keys,
                                                          const Result<client::Listing>& read) {
  if (!read) return read.error();
  std::vector<TaskScheduleInfo> infos;
  for (const client::KeyValue& kv : read->kvs) {
    const tasks::ParsedKey key = keys.parse(kv.key);
    const Result<tasks::ScheduleRecord> record = tasks::decode_schedule(kv.value);
    if (!record || key.kind != tasks::ParsedKey::Kind::Schedule) continue;
    infos.push_back(task_schedule_info(std::string(key.id), *record));
  }
  return infos;
}

}  // namespace
}  // namespace library

Result<> TaskQueue::schedule(TaskSchedule schedule) const {
  return state_->engine->wait(library::schedule_task_call(state_, std::move(schedule)));
}
void TaskQueue::schedule(TaskSchedule schedule, Callback<void> done) const {
  state_->engine->begin(library::schedule_task_call(state_, std::move(schedule)), std::move(done));
}

Result<std::vector<TaskScheduleInfo>> TaskQueue::schedules() const {
  return library::task_schedule_infos(state_->keys, state_->engine->wait(library::list_schedules_call(*state_)));
}
void TaskQueue::schedules(Callback<std::vector<TaskScheduleInfo>> done) const {
  auto convert = [keys = state_->keys, done = std::move(done)](const Result<client::Listing>& read) {
    done(library::task_schedule_infos(keys, read));
  };
  state_->engine->begin<client::Listing>(library::list_schedules_call(*state_), std::move(convert));
}

}  // namespace witan
