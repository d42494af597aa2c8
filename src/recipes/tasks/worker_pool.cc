#include "recipes/tasks/worker_pool.h"

#include <algorithm>

#include "foundation/base/check.h"

namespace witan::tasks {
namespace {

// One or two failures in a row are more often the fault of the tasks than that of the worker.
constexpr uint32_t kFailuresOfFailing = 3;
// The pause between the tasks of a failing worker doubles with each failure, up to 25.6 s. The first pause is short,
// so that a series of bad tasks costs a healthy worker little.
constexpr Duration kFirstRest = milliseconds(100);
constexpr uint32_t kRestDoublings = 8;

// Orders the workers that may get a task; the default is the best.
struct Preference {
  WorkerHealth health = WorkerHealth::Good;
  bool has_failed_the_task = false;

  friend auto operator<=>(const Preference&, const Preference&) = default;
};

}  // namespace

// ---- Changes ------------------------------------------------------------------------------------

template <class Edit>
void WorkerPool::change(const std::string& worker, Edit edit) {
  const auto found = members_.try_emplace(worker).first;
  Member& member = found->second;
  free_.erase({-member.room(), found->first});
  edit(member);
  if (member.room() > 0) free_.emplace(-member.room(), found->first);
  if (!member.record && member.tasks.empty()) members_.erase(found);
}

void WorkerPool::apply(const std::string& worker, std::optional<WorkerRecord> record, Revision created,
                       Revision modified) {
  change(worker, [&](Member& member) {
    if (record) member.created = created;
    member.record = std::move(record);
    member.modified = modified;
  });
}

void WorkerPool::close(const std::string& worker) {
  change(worker, [](Member& member) {
    if (member.record) member.record->capacity = 0;
  });
}

void WorkerPool::charge(std::string_view task, const Record& running) {
  change(running.worker, [&](Member& member) {
    member.tasks.insert(task);
    if (!running.lost_on.empty()) member.lone_task = task;
  });
}

void WorkerPool::discharge(std::string_view task, const std::string& worker) {
  change(worker, [&](Member& member) {
    member.tasks.erase(task);
    if (member.lone_task == task) member.lone_task = {};
  });
}

void WorkerPool::note_outcome(std::string_view task, const Record& running, const Record& next) {
  Member& member = members_.at(running.worker);
  if (next.state == State::Done) {
    if (is_newcomer(member)) newcomers_ = {};
    member.failures = {};
    member.has_succeeded = true;
    return;
  }
  // A task that was given back has one attempt less.
  const bool has_failed =
      (next.state == State::Waiting || next.state == State::Failed) && next.attempts == running.attempts;
  if (!has_failed) return;
  member.failures.add(task);

  // A crash loses all tasks of the worker, and counts once.
  if (next.lost_on != running.worker || !has_crashed(next.lost_on) || member.has_died) return;
  member.has_died = true;
  // Without a create revision, the worker has died before this leader has begun.
  if (member.has_succeeded || member.created == 0) return;
  if (newcomers_.count == 0) first_newcomer_ = member.created;
  newcomers_.add(task);
}

void WorkerPool::Failures::add(std::string_view task) {
  if (last != task) ++count;
  last = task;
}

// ---- Health -------------------------------------------------------------------------------------

bool WorkerPool::is_newcomer(const Member& member) const {
  return newcomers_.count > 0 && !member.has_succeeded && member.created >= first_newcomer_;
}

bool WorkerPool::shares_failures(const Member& member) const {
  return is_newcomer(member) && newcomers_.count > member.failures.count;
}

const WorkerPool::Failures& WorkerPool::failures_of(const Member& member) const {
  return shares_failures(member) ? newcomers_ : member.failures;
}

WorkerHealth WorkerPool::health_of(const Member& member, const Demand& demand) const {
  const uint32_t failures = failures_of(member).count;
  if (failures >= kFailuresOfFailing) return WorkerHealth::Failing;
  if (demand.failed_on.empty()) return WorkerHealth::Good;  // First attempts show whether a doubt is justified.
  // A new leader knows of a failure only by the record of the task.
  const bool failed_earlier = member.record->name == demand.failed_on && !member.has_succeeded;
  return failures > 0 || failed_earlier ? WorkerHealth::Doubtful : WorkerHealth::Good;
}

// ---- Selection ----------------------------------------------------------------------------------

void WorkerPool::begin_round(Instant now) {
  now_ = now;
  rest_ends_.erase(rest_ends_.begin(), rest_ends_.upper_bound(now));
  draining_.clear();
}

const std::string* WorkerPool::select(const Demand& demand) {
  if (!demand.worker.empty()) return select_bound(demand);
  const bool runs_alone = has_crashed(demand.lost_on);
  const bool is_share_used = runs_alone && !may_isolate(demand);
  const WorkerHealth best = best_health(demand);

  // Among workers of equal preference the first one wins, which has the most room.
  auto selected = members_.end();
  Preference selected_preference;
  for (const auto& [negated_room, id] : free_) {
    const auto candidate = members_.find(id);
    const Member& member = candidate->second;
    if (!admits(member, demand, best) || draining_.contains(id) || (runs_alone && !member.tasks.empty())) continue;
    if (is_share_used && member.has_several_places()) continue;
    const Preference preference{health_of(member, demand), member.record->name == demand.failed_on};
    if (selected != members_.end() && preference >= selected_preference) continue;
    selected = candidate;
    selected_preference = preference;
    if (preference == Preference{.health = best}) break;
  }
  if (selected == members_.end()) {
    if (runs_alone && !is_share_used) drain_one(demand, best);
    return nullptr;
  }

  if (selected_preference.health == WorkerHealth::Failing && best != WorkerHealth::Failing) {
    Failures& failures = shares_failures(selected->second) ? newcomers_ : selected->second.failures;
    failures.rests_until = now_ + kFirstRest * (1 << std::min(failures.count - kFailuresOfFailing, kRestDoublings));
    rest_ends_.insert(failures.rests_until);
  }
  return &selected->first;
}

const std::string* WorkerPool::select_bound(const Demand& demand) {
  const auto bound = members_.find(demand.worker);
  CHECK(bound != members_.end(), "a lane has outlived its worker");
  const auto& [id, member] = *bound;
  const bool runs_alone = has_crashed(demand.lost_on);
  if (runs_alone && member.has_several_places() && !may_isolate(demand)) return nullptr;
  if (runs_alone && !member.tasks.empty()) draining_.insert(id);
  return member.room() > 0 && !draining_.contains(id) ? &id : nullptr;
}

WorkerHealth WorkerPool::best_health(const Demand& demand) const {
  WorkerHealth best = WorkerHealth::Failing;
  for (const auto& [id, member] : members_) {
    if (member.takes_tasks() && fits(*member.record, demand.tags)) best = std::min(best, health_of(member, demand));
    if (best == WorkerHealth::Good) break;
  }
  return best;
}

bool WorkerPool::admits(const Member& member, const Demand& demand, WorkerHealth best) const {
  if (!member.takes_tasks() || !fits(*member.record, demand.tags)) return false;
  const WorkerHealth health = health_of(member, demand);
  // Without a better worker, waiting would gain nothing.
  if (health == best) return true;
  if (health == WorkerHealth::Failing && failures_of(member).rests_until > now_) return false;
  return health <= demand.tolerated;
}

// One crash can leave more tasks than there are workers. These tasks get half of the workers at most, so that the queue
// continues on the others. They always get one worker, so that they do not starve.
bool WorkerPool::may_isolate(const Demand& demand) const {
  size_t fitting = 0;
  size_t isolated = 0;
  for (const auto& [id, member] : members_) {
    if (!member.takes_tasks() || !fits(*member.record, demand.tags)) continue;
    ++fitting;
    if (member.has_several_places() && (!member.lone_task.empty() || draining_.contains(id))) ++isolated;
  }
  return isolated < std::max<size_t>(fitting / 2, 1);
}

// The worker with the fewest tasks is selected again in later rounds, because it gets no new tasks.
void WorkerPool::drain_one(const Demand& demand, WorkerHealth best) {
  const Members::value_type* emptiest = nullptr;
  for (const auto& entry : members_) {
    const Member& member = entry.second;
    if (!admits(member, demand, best)) continue;
    // The task can follow on this worker, so the tasks of a crash do not drain one worker after the other.
    if (!member.lone_task.empty()) return;
    if (emptiest == nullptr || member.tasks.size() < emptiest->second.tasks.size()) emptiest = &entry;
  }
  if (emptiest != nullptr) draining_.insert(emptiest->first);
}

// ---- Questions ----------------------------------------------------------------------------------

bool WorkerPool::has_crashed(const std::string& lost_on) const {
  if (lost_on.empty()) return false;
  const std::string_view process = process_of(lost_on);
  for (auto each = members_.lower_bound(process); each != members_.end() && each->first.starts_with(process); ++each) {
    if (each->first != lost_on && each->second.record) return false;
  }
  return true;
}

bool WorkerPool::is_registered(std::string_view worker) const {
  const auto found = members_.find(worker);
  return found != members_.end() && found->second.record;
}

bool WorkerPool::has_room_for(const std::vector<std::string>& tags) const {
  return std::ranges::any_of(
      free_, [&](const auto& entry) { return fits(*members_.find(entry.second)->second.record, tags); });
}

int64_t WorkerPool::total_room() const {
  int64_t room = 0;
  for (const auto& [negated_room, id] : free_) room -= negated_room;
  return room;
}

}  // namespace witan::tasks
