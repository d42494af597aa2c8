// Producer: submits, reads, cancels and retries tasks, and sets a queue's schedules and limit. Needs no session.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "client/connection/api.h"
#include "client/connection/batcher.h"
#include "foundation/base/function.h"
#include "foundation/base/guard.h"
#include "foundation/base/time.h"
#include "recipes/tasks/intake.h"
#include "recipes/tasks/keys.h"
#include "recipes/tasks/purge.h"
#include "recipes/tasks/records.h"

namespace witan::tasks {

struct Submission {
  std::string id;
  std::string data{};
  Policy policy{};
  std::vector<std::string> after{};
  milliseconds delay{};  // from 0 to 100 years
};

// Errors: Invalid, with the limit that is exceeded.
Result<> check(const Submission& task);

// A task as a read has found it.
struct Stored {
  Record record;
  std::string data;
  std::string result;
  Revision revision = 0;  // of the read
};

// Errors: NotFound; Corrupt if the record is unreadable; others as Api::txn().
void read_task(client::Api& api, const Keys& keys, const std::string& id, Duration timeout,
               client::Api::Done<Stored> done);

// All calls and callbacks run on the loop of the Api. A callback runs inside its call if the arguments are invalid,
// and must not destroy the producer. Each call can fail as Api::txn() does, and ends after `timeout` at the latest.
class Producer {
 public:
  template <class T>
  using Done = client::Api::Done<T>;

  // `api` must outlive the producer.
  Producer(client::Api& api, Keys keys, Duration timeout);

  // Submissions take effect in the order of the calls. The result tells whether the id existed already. Errors: Invalid
  // above a limit; NotFound for an unknown dependency; as Intake::add().
  void submit(Submission task, Done<bool> done);
  // Succeeds for a task that was cancelled before. Errors: as read_task(); Refused if the task is done or has failed.
  void cancel(const std::string& id, Done<void> done);
  // Starts the next generation. Errors: as read_task(); Refused unless the task has failed or was cancelled; NotFound
  // if the task has never started and a dependency was deleted.
  void retry(const std::string& id, Done<void> done);
  // Creates or replaces a schedule. Ignores ScheduleRecord::last: missed ticks of an unchanged timetable stay due.
  void schedule(const std::string& name, ScheduleRecord record, Done<void> done);
  // Errors: NotFound.
  void unschedule(const std::string& name, Done<void> done);
  // Sets or removes the limit of unfinished tasks.
  void set_limit(std::optional<uint64_t> most_unfinished, Done<void> done);
  // As Purge; the timeout applies to each request. Errors: Invalid for State::Running.
  void purge(State state, Done<size_t> done);

 private:
  // Reads a key and commits a write that depends on its value, until no other write comes between. A write without
  // changes ends the update. Further conditions of the write name dependencies.
  struct Update {
    Batcher* batcher;
    std::string key;
    Function<Result<Write>(const client::KeyValue*)> decide;  // gets null for an absent key
    Instant deadline;
    Done<void> done;
  };
  void update(Batcher& batcher, std::string key, Function<Result<Write>(const client::KeyValue*)> decide,
              Done<void> done);
  void read(Update update);
  void write(Update update, const client::KeyValue* found);
  void depend(Write& write, const std::vector<std::string>& after) const;
  Error missing_dependency(const std::string& key) const;

  client::Api& api_;
  const Keys keys_;
  const Duration timeout_;
  uint64_t sequence_ = 0;
  Batcher batcher_;
  Batcher reserve_batcher_;  // uses the reserve of the quota, for the changes that reduce a backlog
  Intake intake_;
  std::map<uint64_t, Purge> purges_;
  uint64_t last_purge_ = 0;
  Guard guard_;
};

}  // namespace witan::tasks
