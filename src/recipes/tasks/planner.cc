#include "recipes/tasks/planner.h"

#include <algorithm>

#include <fmt/format.h>

#include "foundation/base/check.h"
#include "foundation/base/planted.h"

namespace witan::tasks {
namespace {

using enum Condition::Kind;

// The pause before a task that the rule has declined is offered again.
constexpr milliseconds kDeclinedFor = seconds(1);
// A retry waits this long for a good worker that is full, while only worse workers have room.
constexpr Duration kRetryPatience = seconds(30);
// The wall clock can jump, so the leader reads the clock this often while something waits for a time of that clock.
constexpr milliseconds kLongestWallSleep = seconds(1);

bool is_deletion(const client::Event& change) { return change.type == client::EventType::Delete; }

template <class T>
std::optional<T> decode_if_readable(const client::Event& change, Result<T> (*decode)(std::string_view)) {
  if (is_deletion(change)) return {};
  Result<T> value = decode(change.kv.value);
  return value ? std::optional(*std::move(value)) : std::nullopt;
}

bool is_unfinished(const std::optional<Record>& record) { return record && !has_ended(record->state); }

}  // namespace

Planner::Planner(Keys keys, FindZone find_zone)
    : keys_(std::move(keys)), ticker_(keys_, find_zone, [this](const std::string& id) {
        const auto task = nodes_.find(id);
        if (task == nodes_.end()) return Ticker::KnownTask();
        return Ticker::KnownTask{.modified = task->second.modified, .is_open = is_unfinished(task->second.record)};
      }) {}

// ---- Changes of keys ----------------------------------------------------------------------------

void Planner::apply(const client::Event& change) {
  const ParsedKey key = keys_.parse(change.kv.key);
  switch (key.kind) {
    case ParsedKey::Kind::Foreign: return;
    case ParsedKey::Kind::Task: return apply_task(key.id, change);
    case ParsedKey::Kind::Worker: return apply_worker(std::string(key.worker), change);
    case ParsedKey::Kind::Schedule:
      return ticker_.apply(std::string(key.id), decode_if_readable(change, decode_schedule), change.kv.mod_revision,
                           arrival_);
    case ParsedKey::Kind::Assignment: break;
  }
  const auto task = node_of(key.id);
  if (is_deletion(change)) {
    task->second.assignments.erase(std::string(key.worker));
  } else {
    task->second.assignments[std::string(key.worker)] = change.kv.create_revision;
  }
  task->second.is_detached = !is_deletion(change) && change.kv.lease == 0;
  end_step(task);
}

void Planner::apply_task(std::string_view id, const client::Event& change) {
  const auto task = node_of(id);
  Node& node = task->second;
  const std::optional<Record> before = std::exchange(node.record, decode_if_readable(change, decode_record));
  const Revision created = std::exchange(node.created, is_deletion(change) ? 0 : change.kv.create_revision);
  node.modified = is_deletion(change) ? 0 : change.kv.mod_revision;
  node.bound_worker.clear();
  node.declined = 0;
  node.deadline = {};
  node.arrival = arrival_;
  if (before && before->state == State::Running && node.record) {
    workers_.note_outcome(id, *before, *node.record);
    // A worker that gives a task back undoes the attempt. The record may still have its earlier delay or backoff, which
    // must not start again.
    if (node.record->state == State::Waiting && node.record->attempts < before->attempts) node.arrival.reset();
  }
  end_step(task);
  // A change between waiting and running affects neither the dependants nor the dependencies (Record::after).
  const bool stays_unfinished = is_unfinished(before) && is_unfinished(node.record) && created == node.created;
  if (stays_unfinished && before->after == node.record->after) return;
  for (const std::string& dependant : node.dependants) mark_dirty(node_of(dependant));
  if (before) unlink(task->first, *before);
  if (node.record) link(task->first, *node.record);
}

void Planner::link(const std::string& id, const Record& record) {
  for (const std::string& name : record.after) {
    if (!has_ended(record.state)) node_of(name)->second.dependants.insert(id);
    if (ended_unstarted(record)) ++node_of(name)->second.ended_dependants;
  }
}

void Planner::unlink(const std::string& id, const Record& record) {
  for (const std::string& name : record.after) {
    const auto dependency = node_of(name);
    dependency->second.dependants.erase(id);
    if (ended_unstarted(record)) --dependency->second.ended_dependants;
    mark_dirty(dependency);
  }
}

void Planner::apply_worker(const std::string& id, const client::Event& change) {
  workers_.apply(id, decode_if_readable(change, decode_worker), change.kv.create_revision, change.kv.mod_revision);
  if (const auto worker = workers_.members().find(id); worker != workers_.members().end()) {
    for (const std::string_view task : worker->second.tasks) mark_dirty(node_of(task));
  }
  if (workers_.is_registered(id)) return;
  // The rule is asked again for the tasks that it has bound to the worker. mark_dirty() removes a lane with its last
  // task.
  const Demand first{.worker = id, .tolerated = WorkerHealth::Good};
  for (auto lane = lanes_.lower_bound(first); lane != lanes_.end() && lane->first.worker == id;
       lane = lanes_.lower_bound(first)) {
    mark_dirty(node_of(lane->second.begin()->id));
  }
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
  charge(task, node.record);
  mark_dirty(task);
}

void Planner::mark_dirty(Nodes::iterator task) {
  dequeue(task->second);
  if (!task->second.dirty) dirty_.push_back(task);
  task->second.dirty = true;
}

void Planner::dequeue(Node& node) {
  if (node.alarm) alarms_.erase(*node.alarm);
  if (node.wall_alarm) wall_alarms_.erase(*node.wall_alarm);
  if (node.place) {
    const auto& [lanes, lane, rank] = *node.place;
    lane->second.erase(rank);
    if (lane->second.empty()) lanes->erase(lane);
  }
  node.alarm.reset();
  node.wall_alarm.reset();
  node.place.reset();
}

void Planner::charge(Nodes::iterator task, const std::optional<Record>& record) {
  std::string& charged_worker = task->second.charged_worker;
  const std::string_view worker = record ? std::string_view(record->worker) : "";
  if (!charged_worker.empty() && charged_worker != worker) workers_.discharge(task->first, charged_worker);
  // A task with `lost_on` must run alone, so the pool is told even if the worker is the same. The stored record can
  // differ in that field from the step that has charged the worker, if an earlier request has committed instead.
  if (!worker.empty() && (charged_worker != worker || !record->lost_on.empty())) workers_.charge(task->first, *record);
  charged_worker = worker;
}

// ---- Needs of tasks -----------------------------------------------------------------------------

bool Planner::settle(const Now& now, size_t limit) {
  now_ = now;
  arrival_ = Arrival::Watched;
  for (; limit > 0; --limit) {
    if (!alarms_.empty() && alarms_.begin()->first <= now.steady) mark_dirty(node_of(alarms_.begin()->second));
    if (!wall_alarms_.empty() && wall_alarms_.begin()->first <= now.wall)
      mark_dirty(node_of(wall_alarms_.begin()->second));
    if (dirty_.empty()) return true;
    const auto task = dirty_.front();
    dirty_.pop_front();
    task->second.dirty = false;
    examine(task);
  }
  return false;
}

std::optional<Duration> Planner::time_to_sleep() const {
  const auto instant_of = [this](WallTime time) {
    return now_.steady + std::clamp(time - now_.wall, milliseconds(0), kLongestWallSleep);
  };
  Instant due = workers_.next_rest_end();
  if (!alarms_.empty()) due = std::min(due, alarms_.begin()->first);
  if (!wall_alarms_.empty()) due = std::min(due, instant_of(wall_alarms_.begin()->first));
  if (const std::optional<WallTime> next_tick = ticker_.next_due()) due = std::min(due, instant_of(*next_tick));
  if (due == Instant::never()) return {};
  return due - now_.steady;
}

void Planner::examine(Nodes::iterator task) {
  Node& node = task->second;
  if (node.step != 0) return;
  if (node.arrival && node.record) {
    const std::optional<Period> period = period_of(*node.record);
    if (period) node.deadline = Deadline::of(*period, *node.arrival, now_);
  }
  node.arrival.reset();

  const Need need = need_of(node);
  if (need.kind == Need::Kind::Nothing) {
    const bool is_used = node.modified != 0 || !node.dependants.empty() || node.ended_dependants > 0 || node.chore;
    if (!is_used) recent_ = nodes_.erase(task);
  } else if (need.kind == Need::Kind::Time) {
    node.alarm = alarms_.emplace_hint(alarms_.end(), node.deadline.steady, task->first);
    if (node.deadline.wall) node.wall_alarm = wall_alarms_.emplace(*node.deadline.wall, task->first).first;
  } else if (need.kind == Need::Kind::Worker) {
    enqueue(task);
  } else if (!node.chore) {
    node.chore = true;
    chores_.push_back(task);
  }
}

// A retry avoids unhealthy workers. At first the retry insists on a good worker, and an alarm moves it to a more
// tolerant lane after kRetryPatience. The retry after a lost worker skips that wait.
void Planner::enqueue(Nodes::iterator task) {
  Node& node = task->second;
  CHECK(!node.place, "a task is in two lanes");
  const Record& record = *node.record;
  if (!workers_.is_registered(node.bound_worker)) node.bound_worker.clear();
  Demand demand{.worker = node.bound_worker, .lost_on = record.lost_on};
  if (node.bound_worker.empty()) demand.tags = record.policy.tags;
  if (node.bound_worker.empty() && record.attempts > 0) {
    demand.failed_on = record.worker_name;
    // Other attempts than the last one may go to a failing worker, so that the worker can show its recovery.
    if (record.attempts + int64_t{1} >= record.policy.max_attempts) demand.tolerated = WorkerHealth::Doubtful;
    const Instant patience_end = std::min(node.deadline.steady, now_.steady) + kRetryPatience;
    if (record.lost_on.empty() && now_.steady < patience_end) {
      demand.tolerated = WorkerHealth::Good;
      node.alarm = alarms_.emplace(patience_end, task->first).first;
    }
  }

  const bool is_declined = node.declined != 0;
  const Rank rank = is_declined ? Rank{.sequence = node.declined, .id = task->first}
                                : Rank{-int64_t{record.policy.priority}, node.created, record.sequence, task->first};
  Lanes& lanes = is_declined ? declined_ : lanes_;
  const auto lane = lanes.try_emplace(std::move(demand)).first;
  node.place = LanePlace{&lanes, lane, lane->second.insert(lane->second.end(), rank)};
}

Planner::Need Planner::need_of(const Node& node) const {
  for (const auto& [worker, created] : node.assignments) {
    if (!node.record || worker != node.record->worker) return {.kind = Need::Kind::StrayAssignment, .name = worker};
  }
  if (!node.record) return {};
  const Record& record = *node.record;
  if (record.state == State::Waiting) return need_of_waiting(node);
  if (record.state == State::Running) {
    // One transaction writes the record and the assignment. The end of the worker's lease deletes the assignment.
    const bool held = !node.assignments.empty() && node.assignments.begin()->second == node.modified &&
                      workers_.is_registered(record.worker);
    return {.kind = held ? Need::Kind::Nothing : Need::Kind::LostAttempt};
  }
  // The task has ended. It outlasts its retention while an unfinished task depends on it. A successful task also stays
  // for dependants that ended before their first attempt, because their retry needs it. Such a dependant is never
  // successful itself, so two ended tasks cannot keep each other for ever.
  const bool is_needed = !node.dependants.empty() || (record.state == State::Done && node.ended_dependants > 0);
  return need_after_deadline(node, is_needed ? Need::Kind::Nothing : Need::Kind::Deletion);
}

Planner::Need Planner::need_of_waiting(const Node& node) const {
  bool blocked = false;
  for (const std::string& id : node.record->after) {
    const Node& dependency = nodes_.at(id);
    // A dependency must be older than its dependant: a younger task has only reused the id. This also excludes cycles.
    const bool exists = dependency.record && dependency.created < node.created;
    if (!exists || (has_ended(dependency.record->state) && dependency.record->state != State::Done)) {
      return {.kind = Need::Kind::FailedDependency, .name = id};
    }
    blocked = blocked || dependency.record->state != State::Done;
  }
  return need_after_deadline(node, blocked ? Need::Kind::Nothing : Need::Kind::Worker);
}

Planner::Need Planner::need_after_deadline(const Node& node, Need::Kind afterwards) const {
  if (node.arrival) return {.kind = Need::Kind::Time};
  if (node.deadline.has_passed(now_)) return {.kind = afterwards};
  return {.kind = node.deadline.corrected_end ? Need::Kind::CorrectedTime : Need::Kind::Time};
}

// ---- Assignments --------------------------------------------------------------------------------

// A k-way merge of the lanes, with a heap of their first tasks. If the first task of a lane finds no worker, no task of
// that lane does, so a long blocked lane costs only one call.
template <class Serve>
void Planner::serve_by_rank(Lanes& lanes, size_t limit, Serve serve) {
  const auto is_later = [](Lanes::iterator a, Lanes::iterator b) { return *a->second.begin() > *b->second.begin(); };
  std::vector<Lanes::iterator> heap;
  heap.reserve(lanes.size());
  for (auto lane = lanes.begin(); lane != lanes.end(); ++lane) heap.push_back(lane);
  std::ranges::make_heap(heap, is_later);
  while (!heap.empty() && limit > 0 && !workers_.is_full()) {
    std::ranges::pop_heap(heap, is_later);
    const auto lane = heap.back();
    const bool has_more = lane->second.size() > 1;  // A lane is removed with its last task.
    const bool served = serve(lane->first, node_of(lane->second.begin()->id));
    if (served) --limit;
    if (served && has_more) {
      std::ranges::push_heap(heap, is_later);
    } else {
      heap.pop_back();
    }
  }
}

std::vector<Step> Planner::assign(size_t limit, Rule rule, Offer& offer) {
  std::vector<Step> steps;
  workers_.begin_round(now_.steady);
  if (workers_.is_full()) return steps;
  if (rule == Rule::Ask) {
    // An offer has no more tasks than the workers have room for, so that a later task of higher priority can overtake.
    limit = std::min(limit, static_cast<size_t>(workers_.total_room()));
    // Declined tasks have a share of their own, so that neither they nor the other tasks starve.
    serve_by_rank(declined_, limit, [&](const Demand&, Nodes::iterator task) { return add_to_offer(task, offer); });
  }
  serve_by_rank(lanes_, limit, [&](const Demand& demand, Nodes::iterator task) {
    if (demand.worker.empty() && rule == Rule::Asked) return false;
    if (demand.worker.empty() && rule == Rule::Ask) return add_to_offer(task, offer);
    const std::string* worker = workers_.select(demand);
    if (worker != nullptr) steps.push_back(assignment(task, *worker));
    return worker != nullptr;
  });
  if (offer.tasks.empty()) return steps;
  for (const auto& [id, worker] : workers_.members()) {
    if (worker.takes_tasks()) offer.workers.push_back({id, *worker.record, std::ssize(worker.tasks)});
  }
  return steps;
}

bool Planner::add_to_offer(Nodes::iterator task, Offer& offer) {
  const Record& record = *task->second.record;
  if (!workers_.has_room_for(record.policy.tags)) return false;
  offer.tasks.emplace_back(begin_step(task), record);
  return true;
}

Subject Planner::begin_step(Nodes::iterator task) {
  CHECK(task->second.step == 0, "a task has two steps in flight");
  dequeue(task->second);
  task->second.step = ++last_step_;
  return {.id = task->first, .step = last_step_};
}

// The condition on the worker's key ensures that a worker gets no task after it has lowered its capacity.
Step Planner::assignment(Nodes::iterator task, const std::string& worker) {
  const WorkerPool::Member& target = workers_.members().at(worker);
  Record record = *task->second.record;
  record.state = State::Running;
  record.worker = worker;
  record.worker_name = target.record->name;
  record.started = now_.wall;
  ++record.attempts;
  // A task that may have crashed its worker keeps `lost_on`, and so runs alone.
  if (!workers_.has_crashed(record.lost_on)) record.lost_on.clear();
  const std::string value = encode(record);
  Step step{.subject = begin_step(task), .write = {}};
  step.write.require(keys_.task(task->first), ModifiedAt, task->second.modified)
      .require(keys_.worker(worker), ModifiedAt, target.modified)
      .put(keys_.task(task->first), value)
      .put(keys_.assignment(worker, task->first), value, lease_of(worker).value());
  // The room is taken before the commit, so that the next assignments cannot overload the worker.
  charge(task, std::move(record));
  return step;
}

void Planner::bind(const Choice& choice, Instant now) {
  // The offer counts as a step. The answer is outdated if the task has changed since.
  if (!forget(choice.task)) return;
  Node& node = nodes_.at(choice.task.id);
  node.bound_worker = choice.worker;
  node.declined = choice.worker.empty() ? choice.task.step : 0;
  if (choice.worker.empty()) node.deadline = {.steady = now + kDeclinedFor};
}

bool Planner::forget(const Subject& subject) {
  if (subject.is_schedule) return ticker_.forget(subject);
  const auto task = nodes_.find(subject.id);
  if (task == nodes_.end() || task->second.step != subject.step) return false;
  end_step(task);
  return true;
}

void Planner::close_worker_of(const Subject& subject) {
  const auto task = subject.is_schedule ? nodes_.end() : nodes_.find(subject.id);
  if (task == nodes_.end() || task->second.step != subject.step || task->second.charged_worker.empty()) return;
  workers_.close(task->second.charged_worker);
}

bool Planner::dismantle(size_t limit) {
  const auto drop = [&limit](auto& elements) {
    for (; limit > 0 && !elements.empty(); --limit) elements.erase(elements.begin());
    return elements.empty();
  };
  while (!lanes_.empty() && drop(lanes_.begin()->second)) lanes_.erase(lanes_.begin());
  while (!declined_.empty() && drop(declined_.begin()->second)) declined_.erase(declined_.begin());
  return lanes_.empty() && declined_.empty() && drop(alarms_) && drop(wall_alarms_) && drop(nodes_);
}

// ---- Other steps --------------------------------------------------------------------------------

std::vector<Step> Planner::maintain(size_t limit, Revision revision) {
  std::vector<Step> steps;
  for (; limit > 0 && !chores_.empty(); --limit) {
    const auto task = chores_.front();
    chores_.pop_front();
    task->second.chore = false;
    if (task->second.step != 0) continue;
    if (std::optional<Write> write = chore_of(task->first, task->second, revision)) {
      steps.push_back({begin_step(task), *std::move(write)});
    } else {
      mark_dirty(task);
    }
  }
  return steps;
}

std::optional<Write> Planner::chore_of(const std::string& id, const Node& node, Revision revision) const {
  const Need need = need_of(node);
  if (need.kind == Need::Kind::Deletion) return keys_.deletion(id, node.modified, revision);
  const std::string name(need.name);
  const std::string key = keys_.task(id);
  Write write;
  write.require(key, ModifiedAt, node.modified);
  if (need.kind == Need::Kind::StrayAssignment) {
    const std::string stray = keys_.assignment(name, id);
    write.require(stray, CreatedAt, node.assignments.at(name)).erase(stray);
  } else if (need.kind == Need::Kind::LostAttempt) {
    const Record& record = *node.record;
    const bool is_excused = node.is_detached || planted(Bug::CrashSpendsNoAttempt);
    write.put(key, encode(is_excused ? given_back(record) : attempt_lost(record, now_.wall)))
        .erase(keys_.assignment(record.worker, id));
  } else if (need.kind == Need::Kind::FailedDependency) {
    const Node& dependency = nodes_.at(name);
    const char* fate = !dependency.record || dependency.created >= node.created ? "was deleted or is unreadable"
                       : dependency.record->state == State::Cancelled           ? "was cancelled"
                                                                                : "failed";
    write.require(keys_.task(name), ModifiedAt, dependency.modified)
        .put(key, encode(failed(*node.record, fmt::format("the dependency {} {}", name, fate), now_.wall)));
  } else if (need.kind == Need::Kind::CorrectedTime) {
    write.put(key, encode(with_period_end(*node.record, *node.deadline.corrected_end)));
  } else {
    return {};
  }
  return write;
}

}  // namespace witan::tasks
