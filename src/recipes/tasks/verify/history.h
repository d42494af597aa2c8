// check_tasks(): a checker of the simulation. Gets every stored version of every task of one queue, and checks each
// pair of consecutive versions as a transition. Then compares what producers and handlers saw with these versions.
//
// An *assignment* is the key, under a worker's lease, that gives a task to the worker for one *attempt*. A manual retry
// starts a new *generation*. A *tick* is a due time of a schedule. An *effect* is a handler's own write, which must
// commit together with the completion of its task. The rules:
//
//   acknowledged  an acknowledged task exists, and is deleted only after its end
//   once          a task that has ended changes only by a retry, which starts the next generation
//   fenced        a task is done only through an assignment that still exists, together with the worker's own writes
//   resubmitted   a task keeps its data, and a second submission does not reset it
//   assigned      a task starts on a worker that exists, has the tags and has room, and a handler runs only such a task
//   order         no task overtakes a task with the same tags that has a higher priority or is older
//   attempts      each start counts, up to the limit; the attempt of a dead worker stays counted, and that of a worker
//                 that stops in order does not
//   dependencies  a task starts after its dependencies are done, and these stay until the task has ended
//   delay         a task does not start before its time
//   ticks         each tick makes one task at most, in its zone, and with skipping none beside an unfinished one
//   alone         the attempt after the crash of a worker shares its new worker with no other task
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "foundation/base/time.h"
#include "simulation/verify/violation.h"

namespace witan::verify {

// A task's record as one revision has written it.
struct TaskVersion {
  enum class State : uint8_t { Waiting, Running, Done, Failed, Cancelled, Deleted };
  int64_t revision = 0;
  State state = State::Waiting;
  uint32_t generation = 1;
  uint32_t attempts = 0;
  std::string worker{};
  bool was_held = false;    // before the revision, the task's assignment and its worker existed
  bool had_claim = false;   // before the revision, the task's assignment existed
  bool has_effect = false;  // the revision has a write of the task's handler
  std::string data{};
  Instant when{};
};

// A task from its creation to its deletion.
struct TaskLife {
  std::string id;
  std::vector<TaskVersion> versions{};  // not empty
  int32_t priority = 0;
  uint64_t sequence = 0;
  int64_t max_attempts = 3;
  std::set<std::string> tags{};
  std::vector<std::string> after{};  // the ids of its dependencies
  bool is_delayed = false;
  bool needs_effect = false;  // the handler completes the task with a write of its own
  bool is_tick = false;       // the ids of ticks are in the order of their times
  bool is_in_wrong_zone = false;
};

struct TaskWorkerVersion {
  int64_t revision = 0;
  int64_t capacity = 0;  // 0 after the deletion
  std::set<std::string> tags{};
  Instant lease_ended = Instant::never();  // never() after the deletion
};

struct TaskSubmission {
  std::string id;
  Instant acknowledged;
  Instant earliest{};  // for the start of the task, with the drift of the clocks
};

// One call of a handler.
struct TaskCall {
  std::string id;
  int64_t token = 0;  // the fencing token: the revision that assigned the task
  std::string data{};
  bool interrupted = false;  // failed, because its worker stops in order
};

struct TaskHistory {
  std::vector<TaskLife> lives;  // in the order of their creation
  std::map<std::string, std::vector<TaskWorkerVersion>> workers;
  std::vector<int64_t> stray_effects;  // revisions in which a handler's write committed without a change of its task
  std::vector<TaskSubmission> submissions;
  std::vector<TaskCall> calls;
  bool has_rule = false;  // a program's own rule decides, which may let tasks overtake
  bool skips_ticks = false;
  // Any number of wall clocks can be wrong at once, so tasks may start early, and ticks may come in any order.
  bool has_wrong_clocks = false;
};

std::vector<Violation> check_tasks(const TaskHistory& history);

}  // namespace witan::verify
