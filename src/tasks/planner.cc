#include "tasks/planner.h"

#include <algorithm>

#include <fmt/format.h>

#include "base/check.h"
#include "base/planted.h"

namespace witan::tasks {
namespace {

using enum Condition::Kind;

constexpr milliseconds kDeclinedFor = seconds(1);

bool is_deletion(const client::Event& change) { return change.type == client::EventType::Delete; }

template <class T>
std::optional<T> readable(const client::Event& change, Result<T> (*decode)(std::string_view)) {
  if (is_deletion(change)) return {};
  Result<T> value = decode(change.kv.value);
  return value ? std::optional(*std::move(value)) : std::nullopt;
}

bool is_open(const std::optional<Record>& record) { return record && !has_ended(record->state); }

}  // namespace

// ---- Changes of keys ----------------------------------------------------------------------------

void Planner::apply(const client::Event& change) {
  const ParsedKey key = keys_.parse(change.kv.key);
  switch (key.kind) {
    case ParsedKey::Kind::Foreign: return;
    case ParsedKey::Kind::Task: return apply_task(key.id, change);
    case ParsedKey::Kind::Worker: return apply_worker(std::string(key.worker), change);
    case ParsedKey::Kind::Schedule: return apply_schedule(std::string(key.id), change);
    case ParsedKey::Kind::Assignment: break;
  }
  const auto task = node_of(key.id);
  if (is_deletion(change)) {
    task->second.assignments.erase(std::string(key.worker));
  } else {
    task->second.assignments[std::string(key.worker)] = change.kv.create_revision;
  }
  end_step(task);
}

void Planner::apply_task(std::string_view id, const client::Event& change) {
  const auto task = node_of(id);
  Node& node = task->second;
  const std::optional<Record> before = std::exchange(node.record, readable(change, decode_record));
  const Revision created = std::exchange(node.created, is_deletion(change) ? 0 : change.kv.create_revision);
  node.modified = is_deletion(change) ? 0 : change.kv.mod_revision;
  node.bound.clear();
  end_step(task);
  if (is_open(before) && is_open(node.record) && created == node.created && before->after == node.record->after) return;
  for (const std::string& dependant : node.dependants) touch(node_of(dependant));
  for (size_t i = 0; is_open(before) && i < before->after.size(); ++i) {
    const auto dependency = node_of(before->after[i]);
    dependency->second.dependants.erase(task->first);
    touch(dependency);
  }
  for (size_t i = 0; is_open(node.record) && i < node.record->after.size(); ++i) {
    node_of(node.record->after[i])->second.dependants.insert(task->first);
  }
}

void Planner::apply_worker(const std::string& id, const client::Event& change) {
  std::optional<WorkerRecord> record = readable(change, decode_worker);
  const bool gone = !record;
  change_worker(id, [&](WorkerNode& worker) {
    worker.record = std::move(record);
    worker.modified = change.kv.mod_revision;
    for (const std::string_view task : worker.tasks) touch(node_of(task));
  });
  // touch() removes the lane with its last task.
  for (const Route route{.worker = id, .tags = {}}; gone && lanes_.contains(route);) {
    touch(node_of(lanes_.at(route).begin()->id));
  }
}

void Planner::apply_schedule(const std::string& name, const client::Event& change) {
  if (const auto old = schedules_.extract(name)) ticks_.erase({old.mapped().next, name});
  std::optional<ScheduleRecord> record = readable(change, decode_schedule);
  if (!record) return;
  const WallTime next = record->timetable.next(record->last);
  schedules_.emplace(name, ScheduleNode{*std::move(record), change.kv.mod_revision, 0, next});
  ticks_.emplace(next, name);
}

Planner::Nodes::iterator Planner::node_of(std::string_view id) {
  if (recent_ != nodes_.end() && recent_->first == id) return recent_;
  recent_ = nodes_.lower_bound(id);
  if (recent_ == nodes_.end() || recent_->first != id) recent_ = nodes_.emplace_hint(recent_, id, Node());
  return recent_;
}

void Planner::end_step(Nodes::iterator task) {
  Node& node = task->second;
  node.step = 0;
  charge(task, node.record ? std::string_view(node.record->worker) : "");
  touch(task);
}

void Planner::touch(Nodes::iterator task) {
  unlist(task->second);
  if (!std::exchange(task->second.dirty, true)) dirty_.push_back(task);
}

void Planner::unlist(Node& node) {
  if (const auto alarm = std::exchange(node.alarm, std::nullopt)) alarms_.erase(*alarm);
  if (const auto place = std::exchange(node.place, std::nullopt)) {
    place->first->second.erase(place->second);
    if (place->first->second.empty()) lanes_.erase(place->first);
  }
}

void Planner::charge(Nodes::iterator task, std::string_view worker) {
  std::string& charged = task->second.charged;
  if (charged == worker) return;
  if (!charged.empty()) change_worker(charged, [&](WorkerNode& node) { node.tasks.erase(task->first); });
  charged = worker;
  if (!charged.empty()) change_worker(charged, [&](WorkerNode& node) { node.tasks.insert(task->first); });
}

template <class Change>
void Planner::change_worker(const std::string& id, Change change) {
  const auto found = workers_.try_emplace(id).first;
  WorkerNode& worker = found->second;
  free_.erase({-worker.room(), found->first});
  change(worker);
  if (worker.room() > 0) free_.emplace(-worker.room(), found->first);
  if (!worker.record && worker.tasks.empty()) workers_.erase(found);
}

// ---- Needs of tasks -----------------------------------------------------------------------------

bool Planner::settle(WallTime now, size_t limit) {
  for (; limit > 0; --limit) {
    if (dirty_.empty() && (alarms_.empty() || alarms_.begin()->first > now)) return true;
    if (dirty_.empty()) touch(node_of(alarms_.begin()->second));
    const auto task = dirty_.front();
    dirty_.pop_front();
    task->second.dirty = false;
    examine(task, now);
  }
  return false;
}

std::optional<WallTime> Planner::next_due() const {
  if (alarms_.empty()) return ticks_.empty() ? std::nullopt : std::optional(ticks_.begin()->first);
  return ticks_.empty() ? alarms_.begin()->first : std::min(alarms_.begin()->first, ticks_.begin()->first);
}

void Planner::examine(Nodes::iterator task, WallTime now) {
  Node& node = task->second;
  if (node.step != 0) return;
  const Need need = need_of(node, now);
  if (need.kind == Need::Kind::Nothing) {
    if (node.modified == 0 && node.dependants.empty() && !node.chore) recent_ = nodes_.erase(task);
  } else if (need.kind == Need::Kind::Time) {
    node.alarm = alarms_.emplace_hint(alarms_.end(), need.time, task->first);
  } else if (need.kind == Need::Kind::Worker) {
    if (const auto worker = workers_.find(node.bound); worker == workers_.end() || !worker->second.record) {
      node.bound.clear();
    }
    const Policy& policy = node.record->policy;
    Route route{.worker = node.bound, .tags = node.bound.empty() ? policy.tags : std::vector<std::string>()};
    const auto lane = lanes_.try_emplace(std::move(route)).first;
    const Rank rank{-int64_t{policy.priority}, node.created, node.record->sequence, task->first};
    node.place.emplace(lane, lane->second.insert(lane->second.end(), rank));
  } else if (!std::exchange(node.chore, true)) {
    chores_.push_back(task);
  }
}

Planner::Need Planner::need_of(const Node& node, WallTime now) const {
  for (const auto& [worker, created] : node.assignments) {
    if (!node.record || worker != node.record->worker) return {.kind = Need::Kind::StrayAssignment, .name = worker};
  }
  if (!node.record) return {};
  const Record& record = *node.record;
  if (record.state == State::Waiting) return need_of_waiting(node, now);
  if (record.state == State::Running) {
    // One transaction writes the record and the assignment. The end of the worker's lease deletes the assignment.
    const bool held = !node.assignments.empty() && node.assignments.begin()->second == node.modified &&
                      workers_.at(record.worker).record;
    return {.kind = held ? Need::Kind::Nothing : Need::Kind::LostAttempt};
  }
  if (!node.dependants.empty()) return {};
  const WallTime end = record.ended + record.policy.retention;
  return {.kind = end > now ? Need::Kind::Time : Need::Kind::Deletion, .time = end};
}

Planner::Need Planner::need_of_waiting(const Node& node, WallTime now) const {
  bool blocked = false;
  for (const std::string& id : node.record->after) {
    const Node& dependency = nodes_.at(id);
    // A younger task only has the id of the dependency. This rule also excludes cycles.
    const bool exists = dependency.record && dependency.created < node.created;
    if (!exists || (has_ended(dependency.record->state) && dependency.record->state != State::Done)) {
      return {.kind = Need::Kind::FailedDependency, .name = id};
    }
    blocked = blocked || dependency.record->state != State::Done;
  }
  if (blocked) return {};
  const WallTime start = std::max(node.record->not_before, node.declined_until);
  return {.kind = start > now ? Need::Kind::Time : Need::Kind::Worker, .time = start};
}

// ---- Assignments --------------------------------------------------------------------------------

std::vector<Step> Planner::assign(size_t limit, Rule rule, Offer& offer) {
  std::vector<Step> steps;
  if (free_.empty()) return steps;
  const auto is_later = [](Lanes::iterator a, Lanes::iterator b) { return *a->second.begin() > *b->second.begin(); };
  std::vector<Lanes::iterator> heap;
  for (auto lane = lanes_.begin(); lane != lanes_.end(); ++lane) {
    if (rule != Rule::Asked || !lane->first.worker.empty()) heap.push_back(lane);
  }
  std::ranges::make_heap(heap, is_later);
  // An offer has no more tasks than the workers have room for, so that a later task of higher priority can overtake.
  int64_t room = 0;
  for (auto worker = free_.begin(); rule == Rule::Ask && worker != free_.end(); ++worker) room -= worker->first;
  while (!heap.empty() && steps.size() + offer.tasks.size() < limit && (rule != Rule::Ask || room > 0)) {
    std::ranges::pop_heap(heap, is_later);
    const auto lane = heap.back();
    const std::string* worker = find_worker(lane->first);
    if (worker == nullptr || lane->second.size() == 1) heap.pop_back();
    if (worker == nullptr) continue;
    const bool stays = lane->second.size() > 1;
    const auto task = node_of(lane->second.begin()->id);
    if (rule == Rule::Ask && task->second.bound.empty()) {
      offer.tasks.emplace_back(begin_step(task), *task->second.record);
    } else {
      steps.push_back(assignment(task, *worker));
    }
    --room;
    if (stays) std::ranges::push_heap(heap, is_later);
  }
  for (auto each = workers_.begin(); !offer.tasks.empty() && each != workers_.end(); ++each) {
    const auto& [id, worker] = *each;
    if (worker.record && worker.record->capacity > 0) {
      offer.workers.push_back({id, *worker.record, std::ssize(worker.tasks)});
    }
  }
  return steps;
}

// Returns a key of workers_; null if no worker of the route has room.
const std::string* Planner::find_worker(const Route& route) const {
  if (!route.worker.empty()) {
    const auto bound = workers_.find(route.worker);
    CHECK(bound != workers_.end(), "a lane has outlived its worker");
    return bound->second.room() > 0 ? &bound->first : nullptr;
  }
  for (const auto& [room, id] : free_) {
    const auto worker = workers_.find(id);
    if (fits(*worker->second.record, route.tags)) return &worker->first;
  }
  return nullptr;
}

Subject Planner::begin_step(Nodes::iterator task) {
  unlist(task->second);
  task->second.step = ++last_step_;
  return {.id = task->first, .step = last_step_};
}

// The condition on the worker's key ensures that a worker gets no task after it has lowered its capacity.
Step Planner::assignment(Nodes::iterator task, const std::string& worker) {
  const WorkerNode& target = workers_.at(worker);
  Record record = *task->second.record;
  record.state = State::Running;
  record.worker = worker;
  record.worker_name = target.record->name;
  ++record.attempts;
  const std::string value = encode(record);
  Step step{.subject = begin_step(task), .write = {}};
  step.write.require(keys_.task(task->first), ModifiedAt, task->second.modified)
      .require(keys_.worker(worker), ModifiedAt, target.modified)
      .put(keys_.task(task->first), value)
      .put(keys_.assignment(worker, task->first), value, lease_of(worker).value());
  charge(task, worker);
  return step;
}

void Planner::bind(const Choice& choice, WallTime now) {
  if (!forget(choice.task)) return;
  Node& node = nodes_.at(choice.task.id);
  node.bound = choice.worker;
  if (choice.worker.empty()) node.declined_until = now + kDeclinedFor;
}

bool Planner::forget(const Subject& subject) {
  if (subject.is_schedule) {
    const auto schedule = schedules_.find(subject.id);
    if (schedule == schedules_.end() || schedule->second.step != subject.step) return false;
    schedule->second.step = 0;
    ticks_.emplace(schedule->second.next, subject.id);
    return true;
  }
  const auto task = nodes_.find(subject.id);
  if (task == nodes_.end() || task->second.step != subject.step) return false;
  end_step(task);
  return true;
}

void Planner::close_worker_of(const Subject& subject) {
  const auto task = subject.is_schedule ? nodes_.end() : nodes_.find(subject.id);
  if (task == nodes_.end() || task->second.step != subject.step || task->second.charged.empty()) return;
  change_worker(task->second.charged, [](WorkerNode& worker) {
    if (worker.record) worker.record->capacity = 0;
  });
}

bool Planner::dismantle(size_t limit) {
  const auto drop = [&limit](auto& elements) {
    for (; limit > 0 && !elements.empty(); --limit) elements.erase(elements.begin());
    return elements.empty();
  };
  while (!lanes_.empty() && drop(lanes_.begin()->second)) lanes_.erase(lanes_.begin());
  return lanes_.empty() && drop(alarms_) && drop(nodes_);
}

// ---- Other steps --------------------------------------------------------------------------------

std::vector<Step> Planner::maintain(size_t limit, WallTime now, Revision revision) {
  std::vector<Step> steps;
  // Ticks leave half of the steps to the chores, because only deletions can end a full quota.
  while (2 * steps.size() < limit && !ticks_.empty() && ticks_.begin()->first <= now) {
    steps.push_back(tick(ticks_.extract(ticks_.begin()).value().second, now));
  }
  for (limit -= steps.size(); limit > 0 && !chores_.empty(); --limit) {
    const auto task = chores_.front();
    chores_.pop_front();
    task->second.chore = false;
    if (task->second.step != 0) continue;
    if (std::optional<Write> write = chore_of(task->first, task->second, now, revision)) {
      steps.push_back({begin_step(task), *std::move(write)});
    } else {
      touch(task);
    }
  }
  return steps;
}

std::optional<Write> Planner::chore_of(const std::string& id, const Node& node, WallTime now, Revision revision) const {
  const Need need = need_of(node, now);
  const std::string name(need.name);
  const std::string key = keys_.task(id);
  Write write;
  write.require(key, ModifiedAt, node.modified);
  if (need.kind == Need::Kind::StrayAssignment) {
    const std::string stray = keys_.assignment(name, id);
    write.require(stray, CreatedAt, node.assignments.at(name)).erase(stray);
  } else if (need.kind == Need::Kind::LostAttempt) {
    const Record& record = *node.record;
    const std::string error = fmt::format("the worker {} died or lost its session", record.worker_name);
    write.put(key, encode(planted(Bug::CrashSpendsNoAttempt) ? given_back(record) : attempt_failed(record, error, now)))
        .erase(keys_.assignment(record.worker, id));
  } else if (need.kind == Need::Kind::FailedDependency) {
    const Node& dependency = nodes_.at(name);
    const char* fate = !dependency.record || dependency.created >= node.created ? "was deleted or is unreadable"
                       : dependency.record->state == State::Cancelled           ? "was cancelled"
                                                                                : "failed";
    write.require(keys_.task(name), ModifiedAt, dependency.modified)
        .put(key, encode(failed(*node.record, fmt::format("the dependency {} {}", name, fate), now)));
  } else if (need.kind == Need::Kind::Deletion) {
    write.require(keys_.pin(id), NotModifiedAfter, revision).erase(key);
    write.erase(keys_.data(id)).erase(keys_.result(id)).erase(keys_.pin(id));
  } else {
    return {};
  }
  return write;
}

Step Planner::tick(const std::string& name, WallTime now) {
  ScheduleNode& schedule = schedules_.at(name);
  schedule.step = ++last_step_;
  ScheduleRecord record = schedule.record;
  record.last = record.timetable.latest(now);
  const std::string id = fmt::format("{}@{}", name, utc_text(record.last));
  const auto known = nodes_.find(id);
  const Revision modified = known == nodes_.end() ? 0 : known->second.modified;
  Step step{.subject = {.id = name, .step = schedule.step, .is_schedule = true}, .write = {}};
  step.write.require(keys_.schedule(name), ModifiedAt, schedule.modified)
      .require(keys_.task(id), ModifiedAt, modified)
      .put(keys_.schedule(name), encode(record));
  if (modified != 0) return step;  // A program has submitted the id.
  step.write.put(keys_.task(id), encode(Record{.policy = record.policy, .data_size = record.data.size()}));
  if (!record.data.empty()) step.write.put(keys_.data(id), record.data);
  return step;
}

}  // namespace witan::tasks
