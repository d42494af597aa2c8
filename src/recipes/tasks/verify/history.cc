#include "recipes/tasks/verify/history.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include <fmt/format.h>

namespace witan::verify {
namespace {

class TaskChecker {
 public:
  explicit TaskChecker(const TaskHistory& history) : history_(history) {
    for (const TaskLife& life : history.lives) lives_.emplace(life.id, &life);
  }

  std::vector<Violation> check() {
    const TaskLife* last_tick = nullptr;
    for (const TaskLife& life : history_.lives) {
      if (life.is_tick && last_tick != nullptr) check_tick(life, *last_tick);
      if (life.is_tick) last_tick = &life;
      if (life.is_in_wrong_zone) add_violation("ticks", life, life.versions[0], "is made in a wrong zone");
      for (size_t i = 1; i < life.versions.size(); ++i) check_change(life, life.versions[i - 1], life.versions[i]);
    }
    for (const int64_t revision : history_.stray_effects) {
      findings_.add("fenced", fmt::format("a handler's write of revision {} completes no task", revision));
    }
    for (const TaskSubmission& submission : history_.submissions) check_submission(submission);
    for (const TaskCall& call : history_.calls) check_call(call);
    return findings_.take();
  }

 private:
  using enum TaskVersion::State;

  static bool is_unfinished(const TaskVersion* version) {
    return version != nullptr && (version->state == Waiting || version->state == Running);
  }
  // Returns the last version up to the revision; null if there is none.
  template <class Version>
  static const Version* version_at(const std::vector<Version>& versions, int64_t revision) {
    const auto later = std::ranges::upper_bound(versions, revision, {}, &Version::revision);
    return later == versions.begin() ? nullptr : &*(later - 1);
  }
  // Returns the last task with the id that was created up to the revision; null if there is none.
  const TaskLife* life_at(const std::string& id, int64_t revision) const {
    const TaskLife* found = nullptr;
    for (auto [life, end] = lives_.equal_range(id); life != end; ++life) {
      if (life->second->versions[0].revision <= revision) found = life->second;
    }
    return found;
  }

  // Reports a violation, with all versions of the task as evidence.
  void add_violation(const char* rule, const TaskLife& life, const TaskVersion& version, std::string_view what) {
    constexpr const char* kNames[] = {"waiting", "running", "done", "failed", "cancelled", "deleted"};
    std::vector<std::string> timeline;
    timeline.reserve(life.versions.size());
    for (const TaskVersion& each : life.versions) {
      timeline.push_back(fmt::format("{} revision {}: {}, generation {}, attempt {} {}", verify::describe(each.when),
                                     each.revision, kNames[static_cast<size_t>(each.state)], each.generation,
                                     each.attempts, each.worker));
    }
    findings_.add(rule, fmt::format("{} {} in revision {}", printable(life.id), what, version.revision),
                  std::move(timeline));
  }

  void check_tick(const TaskLife& life, const TaskLife& previous) {
    const TaskVersion& first = life.versions[0];
    if (!history_.has_wrong_clocks && previous.id >= life.id) add_violation("ticks", life, first, "is late");
    if (history_.skips_ticks && is_unfinished(version_at(previous.versions, first.revision))) {
      add_violation("ticks", life, first, "is not skipped");
    }
  }

  // Whether the attempt before `start` ended with a crash of its worker. The versions are then:
  //
  //   index - 2: running | index - 1: written after the assignment had vanished | index: `start`
  //
  // A worker is named "<process>/<lease>". A process that has had another lease may only have lost its session.
  bool follows_a_crash(const TaskLife& life, const TaskVersion& start) const {
    const auto index = static_cast<size_t>(&start - life.versions.data());
    if (index < 2 || life.versions[index - 2].state != Running || life.versions[index - 1].had_claim) return false;
    const std::string& dead = life.versions[index - 2].worker;
    const std::string process = dead.substr(0, dead.find('/'));
    return std::ranges::none_of(history_.workers, [&](const auto& worker) {
      return worker.first != dead && worker.first.starts_with(process) &&
             version_at(worker.second, start.revision) != nullptr;
    });
  }

  // Checks a start on a worker that runs several tasks: none of these tasks may be the retry after a crash.
  void check_runs_alone(const TaskLife& life, const TaskVersion& now) {
    for (const TaskLife& each : history_.lives) {
      const TaskVersion* version = version_at(each.versions, now.revision);
      if (version == nullptr || version->worker != now.worker || !follows_a_crash(each, *version)) continue;
      add_violation("alone", life, now, fmt::format("starts on a worker that {} should have for itself", each.id));
    }
  }

  // Checks one transition of a task.
  void check_change(const TaskLife& life, const TaskVersion& before, const TaskVersion& now) {
    if (now.has_effect != (now.state == Done && life.needs_effect)) {
      add_violation("fenced", life, now, "is changed apart from its handler's write");
    }
    if (now.state == Deleted) return check_deletion(life, before, now);
    if (now.data != before.data) add_violation("resubmitted", life, now, "gets other data");
    if (!is_unfinished(&before)) {
      const bool retried = before.state != Done && now.state == Waiting && now.generation == before.generation + 1;
      if (!retried) add_violation("once", life, now, "changes after its end");
      return;
    }
    if (now.generation != before.generation) add_violation("once", life, now, "changes its generation before its end");
    if (now.state == Done && !now.had_claim) add_violation("fenced", life, now, "is completed without an assignment");
    if (now.state == before.state) return add_violation("resubmitted", life, now, "is written again");
    if (now.state == Running) return check_start(life, before, now);
    // Only a worker that still has the assignment may undo its attempt, as it does in a graceful stop.
    const bool given_back = now.state == Waiting && now.had_claim && now.attempts + 1 == before.attempts;
    if (now.attempts != before.attempts && !given_back)
      add_violation("attempts", life, now, "loses count of an attempt");
    if (before.state == Running && now.state == Failed && now.attempts < life.max_attempts) {
      add_violation("attempts", life, now, "fails before its limit");
    }
  }

  // A task may be deleted only after its end, and only if no unfinished task depends on it.
  void check_deletion(const TaskLife& life, const TaskVersion& before, const TaskVersion& now) {
    if (is_unfinished(&before)) add_violation("acknowledged", life, now, "is deleted before its end");
    for (const TaskLife& other : history_.lives) {
      // The retry of a task that has started drops its dependencies.
      const auto is_start = [&](const TaskVersion& each) {
        return each.state == Running && each.revision < now.revision;
      };
      const TaskVersion* version = version_at(other.versions, now.revision);
      if (std::ranges::count(other.after, life.id) == 0 || !is_unfinished(version)) continue;
      const bool keeps_dependencies = version->generation == 1 || std::ranges::none_of(other.versions, is_start);
      if (keeps_dependencies) {
        add_violation("dependencies", life, now, fmt::format("is deleted before its dependant {} has ended", other.id));
      }
    }
  }

  void check_start(const TaskLife& life, const TaskVersion& before, const TaskVersion& now) {
    if (now.attempts != before.attempts + 1 || now.attempts > life.max_attempts) {
      add_violation("attempts", life, now, "starts with a wrong number of attempts");
    }
    const auto versions = history_.workers.find(now.worker);
    const auto* worker = versions == history_.workers.end() ? nullptr : version_at(versions->second, now.revision);
    const auto running = std::ranges::count_if(history_.lives, [&](const TaskLife& other) {
      const TaskVersion* version = version_at(other.versions, now.revision);
      return version != nullptr && version->worker == now.worker;
    });
    if (worker == nullptr || running > worker->capacity || !std::ranges::includes(worker->tags, life.tags)) {
      add_violation("assigned", life, now, "starts on a worker without room or tags");
    }
    if (running > 1) check_runs_alone(life, now);
    // The dependencies and the order are checked only for the first start of a task.
    const bool is_first_start = &*std::ranges::find(life.versions, Running, &TaskVersion::state) == &now;
    if (!is_first_start) return;
    for (const std::string& id : life.after) {
      const TaskLife* dependency = life_at(id, life.versions[0].revision);
      if (dependency == nullptr || version_at(dependency->versions, now.revision)->state != Done) {
        add_violation("dependencies", life, now, fmt::format("starts before {} is done", id));
      }
    }
    if (!history_.has_rule) check_order(life, before, now);
  }

  // Reports a task with a better rank that the leader certainly knew and could have started instead. The leader has
  // seen all tasks up to the revision of `before`. The servers can reject the assignment of the better task, which
  // excuses the leader, in two cases: a worker has changed since the task was created, or a worker's lease has ended
  // and its key is not deleted yet (L4b of docs/internals/core.md).
  void check_order(const TaskLife& life, const TaskVersion& before, const TaskVersion& now) {
    const auto rank = [](const TaskLife& each) {
      return std::tuple(-int64_t{each.priority}, each.versions[0].revision, each.sequence);
    };
    int64_t workers_changed = 0;
    for (const auto& [name, versions] : history_.workers) {
      const auto* last = version_at(versions, now.revision);
      if (last == nullptr) continue;
      if (last->lease_ended <= now.when) return;
      workers_changed = std::max(workers_changed, last->revision);
    }
    for (const TaskLife& other : history_.lives) {
      const int64_t created = other.versions[0].revision;
      const bool is_unchanged = version_at(other.versions, now.revision) == other.versions.data();
      const bool ready = other.after.empty() && !other.is_delayed && is_unchanged;
      const bool leader_knew_it = created <= before.revision;
      if (ready && leader_knew_it && created > workers_changed && other.tags == life.tags && rank(other) < rank(life)) {
        add_violation("order", life, now, fmt::format("overtakes {}", other.id));
      }
    }
  }

  // An acknowledged task was stored before the acknowledgement, and does not start before the end of its delay.
  void check_submission(const TaskSubmission& submission) {
    const auto first = lives_.lower_bound(submission.id);
    if (first == lives_.end() || first->first != submission.id ||
        first->second->versions[0].when > submission.acknowledged) {
      return findings_.add("acknowledged",
                           fmt::format("{} was acknowledged, but not stored", printable(submission.id)));
    }
    if (history_.has_wrong_clocks) return;
    const TaskLife& life = *first->second;
    const auto start = std::ranges::find(life.versions, Running, &TaskVersion::state);
    if (start != life.versions.end() && start->generation == 1 && start->when < submission.earliest) {
      add_violation("delay", life, *start, "starts too early");
    }
  }

  // The token of a handler names a start of its task. A graceful stop of the worker must undo the attempt, unless the
  // task was lost or cancelled first.
  void check_call(const TaskCall& call) {
    const TaskLife* life = life_at(call.id, call.token);
    const TaskVersion* start = life == nullptr ? nullptr : version_at(life->versions, call.token);
    if (start == nullptr || start->revision != call.token || start->state != Running || start->data != call.data) {
      return findings_.add("assigned", fmt::format("a handler ran {} with the token {}, which assigns no such task",
                                                   printable(call.id), call.token));
    }
    if (!call.interrupted || start == &life->versions.back()) return;
    const TaskVersion& next = *(start + 1);
    if (next.was_held && next.state != Cancelled && next.attempts == start->attempts) {
      add_violation("attempts", *life, next, "spends an attempt on a worker that stops in order");
    }
  }

  const TaskHistory& history_;
  std::multimap<std::string, const TaskLife*> lives_;  // by id, in the order of their creation
  Findings findings_;
};

}  // namespace

std::vector<Violation> check_tasks(const TaskHistory& history) { return TaskChecker(history).check(); }

}  // namespace witan::verify
