// Planner: the decisions of a queue's leader, from the keys below Keys::state() alone. No I/O and no clock.
#pragma once

#include <compare>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/time.h"
#include "client/batcher.h"
#include "client/messages.h"
#include "tasks/keys.h"
#include "tasks/records.h"

namespace witan::tasks {

// Names a decision about a task or a schedule. The decision is out of date once the subject has changed.
struct Subject {
  std::string id;
  uint64_t step = 0;
  bool is_schedule = false;
};

struct Step {
  Subject subject;
  Write write;  // the first condition is that the key of the subject is unchanged
};

// Tasks for which a program's own rule has to select workers.
struct Offer {
  struct Worker {
    std::string id;
    WorkerRecord record;
    int64_t running = 0;
  };
  std::vector<std::pair<Subject, Record>> tasks;  // in the order of their turn
  std::vector<Worker> workers;                    // all that take tasks
};

// The rule's answer for one task.
struct Choice {
  Subject task;
  std::string worker;  // empty: the task is offered again a second later
};

// A change takes logarithmic time, for the changed task and for each task that depends on it. assign() also visits each
// distinct set of tags of the tasks that are ready. Keys that are foreign or unreadable count as absent.
//
// A subject gets one step at a time: the next one follows after the subject has changed, or after forget().
class Planner {
 public:
  explicit Planner(Keys keys) : keys_(std::move(keys)) {}
  Planner(const Planner&) = delete;
  Planner& operator=(const Planner&) = delete;

  void apply(const client::Event& change);
  // Examines up to `limit` tasks that have changed or whose time has come. Returns whether none is left. This and the
  // next functions require that the applied changes add up to the state of one revision.
  bool settle(WallTime now, size_t limit);
  // Whether maintain() or settle() has work that waits for no time.
  bool has_chores() const { return !chores_.empty() || !dirty_.empty(); }
  // The time at which settle() or maintain() has new work.
  std::optional<WallTime> next_due() const;

  // The treatment of a task for which bind() has named no worker.
  enum class Rule : uint8_t {
    Default,  // goes to the fitting worker with the most room
    Ask,      // is added to the offer
    Asked,    // waits, because an earlier offer has no answer yet
  };
  // Returns up to `limit` assignments, by priority and then by age.
  std::vector<Step> assign(size_t limit, Rule rule, Offer& offer);
  // The task waits for the selected worker, until that worker has room or leaves.
  void bind(const Choice& choice, WallTime now);
  // Returns up to `limit` other steps: ticks of schedules, tasks of dead workers, dependants of failed tasks, and
  // deletions at the end of the retention. `revision` is that of the applied changes.
  std::vector<Step> maintain(size_t limit, WallTime now, Revision revision);
  // Withdraws a step that was not committed. Returns false if the subject has changed since.
  bool forget(const Subject& subject);
  // The servers have rejected the step because the lease of its worker has ended. The worker gets no more tasks.
  void close_worker_of(const Subject& subject);
  // Frees up to `limit` elements, so that the destructor is short. Returns whether the planner is empty. No other
  // function may be called afterwards.
  bool dismantle(size_t limit);

 private:
  // The workers that can run a task: one worker, or else all with the tags.
  struct Route {
    std::string worker;
    std::vector<std::string> tags;
    friend auto operator<=>(const Route&, const Route&) = default;
  };
  struct Rank {
    int64_t negated_priority = 0;
    Revision created = 0;
    uint64_t sequence = 0;
    std::string_view id;  // a key of nodes_
    friend auto operator<=>(const Rank&, const Rank&) = default;
  };
  using Lanes = std::map<Route, std::set<Rank>>;  // no lane is empty
  using Alarms = std::set<std::pair<WallTime, std::string>>;

  // Exists while a task has a record, an assignment or a dependant.
  struct Node {
    std::optional<Record> record;
    Revision created = 0;
    Revision modified = 0;                        // also of an unreadable record
    std::map<std::string, Revision> assignments;  // by worker; several only after writes of an operator
    std::set<std::string> dependants;             // tasks that have not ended
    uint64_t step = 0;                            // of the undecided step; 0: none
    std::string charged;                          // the worker whose room the task takes
    std::string bound;                            // by the rule
    WallTime declined_until;                      // by the rule
    std::optional<std::pair<Lanes::iterator, std::set<Rank>::iterator>> place;
    std::optional<Alarms::iterator> alarm;
    bool dirty = false;  // in dirty_
    bool chore = false;  // in chores_
  };
  using Nodes = std::map<std::string, Node, std::less<>>;

  struct WorkerNode {
    std::optional<WorkerRecord> record;
    Revision modified = 0;
    std::set<std::string_view> tasks;  // charged; keys of nodes_
    int64_t room() const { return record ? record->capacity - std::ssize(tasks) : 0; }
  };
  struct ScheduleNode {
    ScheduleRecord record;
    Revision modified = 0;
    uint64_t step = 0;
    WallTime next;  // in ticks_ while `step` is 0
  };

  // The next thing that a task needs.
  struct Need {
    enum class Kind : uint8_t { Nothing, Time, Worker, StrayAssignment, LostAttempt, FailedDependency, Deletion };
    Kind kind = Kind::Nothing;
    WallTime time{};
    std::string_view name{};  // of the stray assignment's worker, or of the dependency
  };

  void apply_task(std::string_view id, const client::Event& change);
  void apply_worker(const std::string& id, const client::Event& change);
  void apply_schedule(const std::string& name, const client::Event& change);
  Nodes::iterator node_of(std::string_view id);
  void end_step(Nodes::iterator task);
  void touch(Nodes::iterator task);
  void unlist(Node& node);
  void charge(Nodes::iterator task, std::string_view worker);
  template <class Change>
  void change_worker(const std::string& id, Change change);

  Need need_of(const Node& node, WallTime now) const;
  Need need_of_waiting(const Node& node, WallTime now) const;
  void examine(Nodes::iterator task, WallTime now);
  const std::string* find_worker(const Route& route) const;
  Subject begin_step(Nodes::iterator task);
  Step assignment(Nodes::iterator task, const std::string& worker);
  std::optional<Write> chore_of(const std::string& id, const Node& node, WallTime now, Revision revision) const;
  Step tick(const std::string& name, WallTime now);

  const Keys keys_;
  Nodes nodes_;
  Nodes::iterator recent_ = nodes_.end();  // of the last search, because a record and its assignment change together
  std::deque<Nodes::iterator> dirty_;      // to be examined
  std::deque<Nodes::iterator> chores_;     // needed a step of maintain() when they were examined
  Lanes lanes_;                            // the tasks that need only a worker
  Alarms alarms_;
  std::map<std::string, WorkerNode, std::less<>> workers_;  // with a record or with charged tasks
  std::set<std::pair<int64_t, std::string_view>> free_;     // the workers with room, by their negated room
  std::map<std::string, ScheduleNode> schedules_;
  Alarms ticks_;
  uint64_t last_step_ = 0;
};

}  // namespace witan::tasks
