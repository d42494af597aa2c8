// WorkerPool: the part of a Planner that knows the load and the failures of the workers, and selects the worker for a
// task. No I/O and no clock.
#pragma once

#include <compare>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "foundation/base/time.h"
#include "recipes/tasks/keys.h"
#include "recipes/tasks/records.h"

namespace witan::tasks {

// How well a worker has done under this leader, from the best to the worst.
enum class WorkerHealth : uint8_t {
  Good,
  Doubtful,  // its last attempt has failed
  Failing,   // several tasks in a row have failed
};

// The properties of a task that decide which worker gets the task.
struct Demand {
  std::string worker{};  // selected by a program's rule; only `lost_on` counts besides
  std::vector<std::string> tags{};
  std::string failed_on{};  // the name of the worker of the last attempt; empty for a first attempt
  WorkerHealth tolerated = WorkerHealth::Failing;  // the task waits for a full worker rather than go to a worse one
  std::string lost_on{};                           // as in Record

  friend auto operator<=>(const Demand&, const Demand&) = default;
};

// A worker that dies at each start comes back under a new key, often with a new name, and so would never have a
// failure. The pool therefore judges such workers together. The *newcomers* are the workers without a success that have
// registered since the first worker that has died without a success. Each such death is a failure of all newcomers, and
// the first success of a newcomer clears them all.
class WorkerPool {
 public:
  struct Failures {
    uint32_t count = 0;   // since the last success; repeated failures of one task count once
    std::string last;     // the id of a task
    Instant rests_until;  // while the count makes a worker failing

    void add(std::string_view task);
  };
  // Exists while a worker has a record or tasks.
  struct Member {
    std::optional<WorkerRecord> record;
    Revision created = 0;
    Revision modified = 0;
    std::set<std::string_view> tasks;  // that take its room
    std::string_view lone_task;        // the one of `tasks` that runs alone
    Failures failures;
    bool has_succeeded = false;
    bool has_died = false;  // the loss of a task has shown its crash

    bool takes_tasks() const { return record && record->capacity > 0; }
    // A task that runs alone wastes no place of a worker that has only one.
    bool has_several_places() const { return record && record->capacity > 1; }
    int64_t room() const { return record && lone_task.empty() ? record->capacity - std::ssize(tasks) : 0; }
  };
  using Members = std::map<std::string, Member, std::less<>>;

  // Sets the record of a worker, or removes the record.
  void apply(const std::string& worker, std::optional<WorkerRecord> record, Revision created, Revision modified);
  // The worker gets no more tasks until its record changes.
  void close(const std::string& worker);
  // The task takes room of the worker that `running` names. `task` must stay valid until discharge().
  void charge(std::string_view task, const Record& running);
  void discharge(std::string_view task, const std::string& worker);
  // Counts the end of an attempt for its worker, which is still charged with the task.
  void note_outcome(std::string_view task, const Record& running, const Record& next);

  // Starts a round of select(), which must get the tasks in the order of their turn.
  void begin_round(Instant now);
  // Returns the worker to which the caller must assign the task, as a key of members(); null if the task has to wait.
  // Takes constant time if the workers are good and have the tags, and visits each worker otherwise.
  const std::string* select(const Demand& demand);
  // The time at which a failing worker may get its next task; never() without such a worker.
  Instant next_rest_end() const { return rest_ends_.empty() ? Instant::never() : *rest_ends_.begin(); }

  // Whether Record::lost_on names a crash. A worker that has registered again has only lost its session.
  bool has_crashed(const std::string& lost_on) const;
  bool is_registered(std::string_view worker) const;
  bool is_full() const { return free_.empty(); }
  bool has_room_for(const std::vector<std::string>& tags) const;
  int64_t total_room() const;
  const Members& members() const { return members_; }

 private:
  // Calls `edit` with the member, and then updates free_ and drops a member that is no longer needed.
  template <class Edit>
  void change(const std::string& worker, Edit edit);
  bool is_newcomer(const Member& member) const;
  // Whether the newcomers have more failures than this one of them, so that their failures count in place of its own.
  bool shares_failures(const Member& member) const;
  const Failures& failures_of(const Member& member) const;
  WorkerHealth health_of(const Member& member, const Demand& demand) const;
  // select() for a task whose worker the rule has named.
  const std::string* select_bound(const Demand& demand);
  // The best health among the workers with the tags, whether or not they have room.
  WorkerHealth best_health(const Demand& demand) const;
  // Whether the member may get the task once it has room. `best` is the result of best_health().
  bool admits(const Member& member, const Demand& demand, WorkerHealth best) const;
  // Whether the tasks that run alone may take one more of the workers with the tags of `demand`.
  bool may_isolate(const Demand& demand) const;
  // Keeps later tasks of the round from one worker, so that the worker becomes idle for a task that runs alone.
  void drain_one(const Demand& demand, WorkerHealth best);

  Members members_;
  Failures newcomers_;
  Revision first_newcomer_ = 0;  // the create revision of its key; only while newcomers_ has a failure
  std::set<std::pair<int64_t, std::string_view>> free_;  // the workers with room, by their negated room
  std::set<Instant> rest_ends_;                          // after now_
  Instant now_;                                          // of the round
  std::set<std::string, std::less<>> draining_;          // in this round
};

}  // namespace witan::tasks
