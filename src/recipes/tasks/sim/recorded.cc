#include "recipes/tasks/sim/recorded.h"

#include <algorithm>
#include <map>
#include <optional>
#include <utility>

#include "recipes/tasks/records.h"

namespace witan::sim {
namespace {

// Whether a leader has only replaced the time that a wrong clock has stored in a record.
bool corrects_task_time(const verify::Change& change) {
  if (!change.before || !change.after) return false;
  const tasks::Record before = tasks::decode_record(change.before->value).value();
  const tasks::Record after = tasks::decode_record(change.after->value).value();
  const std::optional<tasks::Period> period = tasks::period_of(after);
  return period && before != after && tasks::with_period_end(before, period->end) == after;
}

// Turns the changes of the queue's keys into the terms of the checker.
class TaskHistoryReader {
 public:
  TaskHistoryReader(const RecordedTasks& recorded, const verify::Truth& truth, verify::TaskHistory& history)
      : keys_(recorded.keys), lease_ends_(recorded.lease_ends), truth_(truth), history_(history) {}

  void read(int64_t revision, const verify::Change& change) {
    const tasks::ParsedKey key = keys_.parse(change.key);
    if (key.kind == tasks::ParsedKey::Kind::Task && !corrects_task_time(change)) {
      read_task(revision, std::string(key.id), change);
    }
    if (key.kind == tasks::ParsedKey::Kind::Worker) {
      const tasks::WorkerRecord worker =
          change.after ? tasks::decode_worker(change.after->value).value() : tasks::WorkerRecord{.capacity = 0};
      const auto end = change.after ? lease_ends_.find(change.after->lease) : lease_ends_.end();
      const Instant ended = end == lease_ends_.end() ? Instant::never() : end->second;
      history_.workers[std::string(key.worker)].push_back(
          {revision, worker.capacity, {worker.tags.begin(), worker.tags.end()}, ended});
    }
    if (change.key.starts_with(RecordedTasks::kEffects) &&
        !changes(revision, keys_.task(change.key.substr(RecordedTasks::kEffects.size())))) {
      history_.stray_effects.push_back(revision);
    }
  }

 private:
  bool changes(int64_t revision, const std::string& key) const {
    return std::ranges::count(truth_.changes(revision), key, &verify::Change::key) > 0;
  }

  void read_task(int64_t revision, const std::string& id, const verify::Change& change) {
    verify::TaskVersion version{.revision = revision,
                                .state = verify::TaskVersion::State::Deleted,
                                .has_effect = changes(revision, std::string(RecordedTasks::kEffects) + id),
                                .data = truth_.at(keys_.data(id), revision).value_or(verify::Version()).value,
                                .when = truth_.when(revision)};
    if (change.after) {
      const tasks::Record record = tasks::decode_record(change.after->value).value();
      if (!change.before) begin_life(id, record, version.data);
      version.state = static_cast<verify::TaskVersion::State>(record.state);
      version.generation = record.generation;
      version.attempts = record.attempts;
      version.worker = record.worker;
    }
    std::vector<verify::TaskVersion>& versions = history_.lives[indexes_.at(id)].versions;
    if (!versions.empty()) {
      const std::string& worker = versions.back().worker;
      version.had_claim = truth_.at(keys_.assignment(worker, id), revision - 1).has_value();
      version.was_held = version.had_claim && truth_.at(keys_.worker(worker), revision - 1);
    }
    versions.push_back(std::move(version));
  }

  void begin_life(const std::string& id, const tasks::Record& record, const std::string& data) {
    indexes_[id] = history_.lives.size();
    history_.lives.push_back(
        {.id = id,
         .priority = record.policy.priority,
         .sequence = record.sequence,
         .max_attempts = record.policy.max_attempts,
         .tags = {record.policy.tags.begin(), record.policy.tags.end()},
         .after = record.after,
         .is_delayed = record.not_before.ms != 0,
         .needs_effect = data.starts_with(RecordedTasks::kWithEffect),
         .is_tick = id.starts_with(RecordedTasks::kSchedule),
         .is_in_wrong_zone = id.starts_with(RecordedTasks::kZonedSchedule) && !id.ends_with("30Z")});
  }

  const tasks::Keys& keys_;
  const std::map<int64_t, Instant>& lease_ends_;
  const verify::Truth& truth_;
  verify::TaskHistory& history_;
  std::map<std::string, size_t> indexes_;  // in TaskHistory::lives, of the last task with each id
};

}  // namespace

std::vector<verify::Violation> RecordedTasks::check(const verify::Truth& truth) const {
  verify::TaskHistory history = told;
  TaskHistoryReader reader(*this, truth, history);
  for (int64_t revision = 2; revision <= truth.revision(); ++revision) {
    for (const verify::Change& change : truth.changes(revision)) reader.read(revision, change);
  }
  return verify::check_tasks(history);
}

std::string RecordedTasks::open_task(const verify::Truth& truth) const {
  const std::string prefix = keys.task("");
  for (const verify::KeyVersion& kv : truth.range(prefix, verify::end_of_prefix(prefix), truth.revision())) {
    if (!tasks::has_ended(tasks::decode_record(kv.version.value)->state)) return kv.key + " " + kv.version.value;
  }
  return "";
}

std::string RecordedTasks::stalled_schedule(const verify::Truth& truth, WallTime now) const {
  const auto stored = truth.at(keys.schedule(kSchedule), truth.revision());
  if (!stored || tasks::clocks_agree(tasks::decode_schedule(stored->value)->last, now)) return "";
  return "a tick of " + stored->value;
}

}  // namespace witan::sim
