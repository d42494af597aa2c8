// Planner: the scheduler of a task queue, which runs in the leading worker. Takes the changes of the keys below
// Keys::state(), and returns *steps*: conditional writes for one *subject*, which is a task or a schedule. No I/O and
// no clock: the Leader drives the planner. docs/internals/formats/tasks.md lists the keys and the transactions.
//
// apply() marks the changed tasks as dirty. settle() then files each dirty task by what it needs next:
//
//   a worker   in a *lane*: a priority queue of the tasks with the same Demand, such as the same tags. See assign()
//   a time     in the *alarms*, until the end of its delay, backoff or retention
//   a *chore*  in the queue of maintain(): any other write, such as taking the task back from a dead worker
//
// A program can select the workers by a callback of its own, the *rule*. The rule gets an Offer of tasks, and either
// *binds* each task to a worker or *declines* the task for now.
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

#include "client/connection/batcher.h"
#include "client/connection/messages.h"
#include "foundation/base/time.h"
#include "recipes/tasks/clock.h"
#include "recipes/tasks/keys.h"
#include "recipes/tasks/records.h"
#include "recipes/tasks/step.h"
#include "recipes/tasks/ticker.h"
#include "recipes/tasks/worker_pool.h"

namespace witan::tasks {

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
// distinct Demand of the tasks that are ready. Keys that are foreign or unreadable count as absent.
//
// A subject gets one step at a time: the next one follows after the subject has changed, or after forget().
class Planner {
 public:
  // A null `find_zone` knows no time zone.
  Planner(Keys keys, FindZone find_zone);
  Planner(const Planner&) = delete;
  Planner& operator=(const Planner&) = delete;

  // The changes before the first settle() are the initial listing. Later changes must come from a watch, because the
  // planner assumes that they were written just now.
  void apply(const client::Event& change);
  // Examines up to `limit` tasks that have changed or whose time has come. Returns whether none is left. This and the
  // next functions require that the applied changes add up to the state of one revision. All of them use `now`.
  bool settle(const Now& now, size_t limit);
  // Whether maintain() or settle() has work that waits for no time.
  bool has_chores() const { return !chores_.empty() || !dirty_.empty(); }
  // The time until new work, or until the wall clock must be read again; nothing if only a change brings work.
  std::optional<Duration> time_to_sleep() const;

  // The treatment of a task for which bind() has named no worker.
  enum class Rule : uint8_t {
    Default,  // goes to the worker that WorkerPool selects
    Ask,      // is added to the offer
    Asked,    // waits, because an earlier offer has no answer yet
  };
  // Returns up to `limit` assignments, by priority and then by age.
  std::vector<Step> assign(size_t limit, Rule rule, Offer& offer);
  // The task waits for the selected worker, until that worker has room or leaves.
  void bind(const Choice& choice, Instant now);
  // Returns up to `limit` steps of schedules.
  std::vector<Step> tick(size_t limit) { return ticker_.tick(limit, now_.wall); }
  // Returns up to `limit` other steps: tasks of dead workers, dependants of failed tasks, times of wrong clocks, and
  // deletions at the end of the retention. `revision` is that of the applied changes.
  std::vector<Step> maintain(size_t limit, Revision revision);
  // Withdraws a step that was not committed. Returns false if the subject has changed since.
  bool forget(const Subject& subject);
  // The servers have rejected the step because the lease of its worker has ended. The worker gets no more tasks.
  void close_worker_of(const Subject& subject);
  // Frees up to `limit` elements, so that the destructor is short. Returns whether the planner is empty. No other
  // function may be called afterwards.
  bool dismantle(size_t limit);

 private:
  // The order of the tasks in a lane: the highest priority first, and then the oldest task.
  struct Rank {
    int64_t negated_priority = 0;
    Revision created = 0;
    uint64_t sequence = 0;
    std::string_view id;  // a key of nodes_
    friend auto operator<=>(const Rank&, const Rank&) = default;
  };
  using Lanes = std::map<Demand, std::set<Rank>>;  // no lane is empty
  struct LanePlace {
    Lanes* lanes;
    Lanes::iterator lane;
    std::set<Rank>::iterator rank;
  };
  template <class Time>
  using Alarms = std::set<std::pair<Time, std::string_view>>;  // with keys of nodes_

  // A task in the graph of dependencies. Exists while the task has a record, an assignment or a dependant.
  struct Node {
    std::optional<Record> record;
    Revision created = 0;
    Revision modified = 0;                        // also of an unreadable record
    std::map<std::string, Revision> assignments;  // by worker; several only after writes of an operator
    std::set<std::string> dependants;             // tasks that have not ended
    size_t ended_dependants = 0;                  // whose retry would need this task
    uint64_t step = 0;                            // the number of the step in flight; 0: none
    std::string charged_worker;                   // the worker whose room the task takes
    std::string bound_worker;                     // by the rule
    uint64_t declined = 0;                        // the step in which the rule has last declined the task; 0: none
    Deadline deadline;                            // of the record's period, or of the pause after the rule has declined
    std::optional<Arrival> arrival;               // set until `deadline` is computed for a new record
    std::optional<LanePlace> place;
    std::optional<Alarms<Instant>::iterator> alarm;
    std::optional<Alarms<WallTime>::iterator> wall_alarm;
    bool is_detached = false;  // the assignment has no lease, because its worker leaves in order
    bool dirty = false;        // in dirty_
    bool chore = false;        // in chores_
  };
  using Nodes = std::map<std::string, Node, std::less<>>;

  // The next thing that a task needs.
  struct Need {
    enum class Kind : uint8_t {
      Nothing,
      Time,              // waits for its deadline
      Worker,            // is ready to run
      StrayAssignment,   // has an assignment key that its record does not name
      LostAttempt,       // is recorded as running, but its assignment or its worker is gone
      FailedDependency,  // must fail, because a dependency has failed, was cancelled or is gone
      CorrectedTime,     // has a time from a wrong clock, which must be rewritten
      Deletion           // has ended, and its retention is over
    };
    Kind kind = Kind::Nothing;
    std::string_view name{};  // of the stray assignment's worker, or of the dependency
  };

  // ---- Changes of keys
  // Stores the record, and marks the tasks whose needs may have changed with it.
  void apply_task(std::string_view id, const client::Event& change);
  void apply_worker(const std::string& id, const client::Event& change);
  // Enters a task into the nodes of its dependencies, or removes the task from them.
  void link(const std::string& id, const Record& record);
  void unlink(const std::string& id, const Record& record);
  // Finds or creates a node.
  Nodes::iterator node_of(std::string_view id);
  // Ends the undecided step, so that only the task's record counts again.
  void end_step(Nodes::iterator task);
  // Marks the task for settle().
  void mark_dirty(Nodes::iterator task);
  // Removes the task from its lane and from the alarms.
  void dequeue(Node& node);
  // Makes the task take room of the worker that the record names, and of no other worker.
  void charge(Nodes::iterator task, const std::optional<Record>& record);

  // ---- Needs of tasks
  // Enters the task into the list for its need, or drops a node that is no longer used.
  void examine(Nodes::iterator task);
  // Enters a task that needs only a worker into its lane.
  void enqueue(Nodes::iterator task);
  // Derives the need from the keys of the task and of its dependencies.
  Need need_of(const Node& node) const;
  Need need_of_waiting(const Node& node) const;
  // The need of a task that has the need `afterwards` when its deadline has passed.
  Need need_after_deadline(const Node& node, Need::Kind afterwards) const;

  // ---- Steps
  // Calls `serve` with tasks of the lanes by rank, until `limit` tasks are served. `serve` either begins a step and
  // returns true, or returns false, which skips the rest of the lane.
  template <class Serve>
  void serve_by_rank(Lanes& lanes, size_t limit, Serve serve);
  // Adds the task to the offer and returns true, if a worker with its tags has room.
  bool add_to_offer(Nodes::iterator task, Offer& offer);
  // Takes the task out of all lists until the step is decided.
  Subject begin_step(Nodes::iterator task);
  // Begins the step that starts an attempt on the worker.
  Step assignment(Nodes::iterator task, const std::string& worker);
  // The write of maintain() for a task; nothing if its need has changed since the task was examined.
  std::optional<Write> chore_of(const std::string& id, const Node& node, Revision revision) const;

  const Keys keys_;
  Now now_;                            // of the last settle()
  Arrival arrival_ = Arrival::Listed;  // of the next change
  Nodes nodes_;
  Nodes::iterator recent_ = nodes_.end();  // of the last search, because a record and its assignment change together
  std::deque<Nodes::iterator> dirty_;      // to be examined
  std::deque<Nodes::iterator> chores_;     // needed a step of maintain() when they were examined
  Lanes lanes_;                            // the tasks that need only a worker
  Lanes declined_;                         // instead of lanes_: in the order in which the rule has declined the tasks
  Alarms<Instant> alarms_;
  Alarms<WallTime> wall_alarms_;
  WorkerPool workers_;
  Ticker ticker_;
  uint64_t last_step_ = 0;
};

}  // namespace witan::tasks
