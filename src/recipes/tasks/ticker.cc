#include "recipes/tasks/ticker.h"

#include <algorithm>

#include <fmt/format.h>

namespace witan::tasks {
namespace {

// A wrong clock has written such a time, so the schedule continues from the present instead.
bool is_in_the_future(WallTime time, WallTime now) { return time > now + kClockTolerance; }

}  // namespace

Ticker::Ticker(Keys keys, FindZone find_zone, FindTask find_task)
    : keys_(std::move(keys)), find_zone_(find_zone), find_task_(std::move(find_task)) {}

void Ticker::apply(const std::string& name, std::optional<ScheduleRecord> record, Revision modified, Arrival arrival) {
  const auto old = schedules_.extract(name);
  if (old) due_.erase({old.mapped().next, name});
  unexamined_.erase(name);
  if (!record) return;
  const bool is_new = arrival == Arrival::Watched && (!old || old.mapped().record.timetable != record->timetable);
  schedules_.emplace(name, Schedule{.record = *std::move(record), .modified = modified, .is_new = is_new});
  unexamined_.insert(name);
}

std::vector<Step> Ticker::tick(size_t limit, WallTime now) {
  if (is_in_the_future(highest_, now)) {  // The clock was set back, so all next ticks are too late.
    for (const auto& [time, name] : due_) unexamined_.insert(name);
    due_.clear();
    highest_ = now;
  }
  highest_ = std::max(highest_, now);
  for (size_t left = limit; left > 0 && !unexamined_.empty(); --left) {
    examine(unexamined_.extract(unexamined_.begin()).value(), now);
  }

  std::vector<Step> steps;
  for (size_t left = limit; left > 0 && !due_.empty() && due_.begin()->first <= now; --left) {
    const std::string name = due_.extract(due_.begin()).value().second;
    Schedule& schedule = schedules_.at(name);
    std::optional<Write> write = write_of(name, schedule, now);
    if (!write) {
      unexamined_.insert(name);
      continue;
    }
    schedule.step = ++last_step_;
    steps.push_back({.subject = {.id = name, .step = schedule.step, .is_schedule = true}, .write = *std::move(write)});
  }
  return steps;
}

std::optional<WallTime> Ticker::next_due() const {
  if (!unexamined_.empty()) return WallTime();
  if (due_.empty()) return {};
  return due_.begin()->first;
}

bool Ticker::forget(const Subject& subject) {
  const auto found = schedules_.find(subject.id);
  if (found == schedules_.end() || found->second.step != subject.step) return false;
  Schedule& schedule = found->second;
  schedule.step = 0;
  if (schedule.next > highest_) {  // The clock was set back during the step.
    unexamined_.insert(subject.id);
  } else {
    due_.emplace(schedule.next, subject.id);
  }
  return true;
}

void Ticker::examine(const std::string& name, WallTime now) {
  Schedule& schedule = schedules_.at(name);
  const ScheduleRecord& record = schedule.record;
  // A producer whose clock is behind stores a time from which ticks seem to have been missed.
  if (schedule.is_new || schedule.since > now) schedule.since = now - kClockTolerance;
  schedule.is_new = false;

  if (const std::string& zone_name = record.timetable.zone_name(); !zone_name.empty()) {
    const std::optional<Zone> zone = find_zone_ != nullptr ? find_zone_(zone_name) : std::nullopt;
    schedule.zone = zone.value_or(Zone());
    schedule.error =
        zone ? ""
             : fmt::format(
                   "the leading worker lacks the time zone {}: install tzdata on its machine, and restart the worker",
                   zone_name);
  }

  if (schedule.error != record.error) {
    // A changed error is stored at once, by a step without a task.
    schedule.next = now;
  } else if (schedule.error.empty()) {
    schedule.next = record.timetable.next(is_in_the_future(record.last, now) ? now : record.last, schedule.zone);
  } else {
    return;
  }
  due_.emplace(schedule.next, name);
}

std::optional<Write> Ticker::write_of(const std::string& name, const Schedule& schedule, WallTime now) {
  ScheduleRecord record = schedule.record;
  Write write;
  write.require(keys_.schedule(name), Condition::Kind::ModifiedAt, schedule.modified);
  if (schedule.error != record.error) {
    record.error = schedule.error;
  } else {
    const WallTime latest = record.timetable.latest(now, schedule.zone);
    if (latest <= record.last && !is_in_the_future(record.last, now)) return {};
    record.last = latest;
    if (!record.timetable.expression().empty()) record.next = record.timetable.next(latest, schedule.zone);
    if (latest >= schedule.since) add_task(name, record, write);
  }
  write.put(keys_.schedule(name), encode(record));
  return write;
}

void Ticker::add_task(const std::string& name, ScheduleRecord& record, Write& write) {
  const std::string id = tick_id(name, record.last);
  if (record.overlap == Overlap::Skip) {
    const KnownTask previous = find_task_(record.last_task);
    if (previous.is_open) return;
    // A retry can reopen the previous task meanwhile.
    if (previous.modified != 0) {
      write.require(keys_.task(record.last_task), Condition::Kind::ModifiedAt, previous.modified);
    }
    record.last_task = id;
  }
  const KnownTask existing = find_task_(id);
  write.require(keys_.task(id), Condition::Kind::ModifiedAt, existing.modified);
  if (existing.modified != 0) return;  // A program has submitted the id, or a wrong clock has made the tick before.
  const Record task{
      .policy = record.policy, .data_size = record.data.size(), .exclusive = record.overlap == Overlap::Skip};
  write.put(keys_.task(id), encode(task));
  if (!record.data.empty()) write.put(keys_.data(id), record.data);
}

}  // namespace witan::tasks
