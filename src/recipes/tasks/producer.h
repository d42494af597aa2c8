// Producer: submits, reads, cancels and retries tasks, and sets a queue's schedules and limit. Needs no session.
//
// A queue consists of ordinary keys (docs/internals/formats/tasks.md), so a producer never talks to a worker. A
// submission creates the task's key if the key is absent, and can therefore be repeated safely. The other changes,
// except purge(), are compare-and-swap loops on one key.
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
  std::vector<std::string> after{};  // the ids of the tasks that must be done first
  milliseconds delay{};              // from 0 to 100 years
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
  // Makes the task wait again, with a new count of attempts (its next *generation*). Errors: as read_task(); Refused
  // unless the task has failed or was cancelled; NotFound if the task has never started and a dependency was deleted.
  void retry(const std::string& id, Done<void> done);
  // A schedule creates one task at each *tick* of its timetable, like cron.
  // Creates or replaces a schedule. Ignores ScheduleRecord::last: missed ticks of an unchanged timetable stay due.
  void schedule(const std::string& name, ScheduleRecord record, Done<void> done);
  // Errors: NotFound.
  void unschedule(const std::string& name, Done<void> done);
  // Sets or removes the limit of unfinished tasks.
  void set_limit(std::optional<uint64_t> most_unfinished, Done<void> done);
  // Deletes the tasks in the state, as Purge describes. The timeout applies to each request. Errors: Invalid for
  // State::Running.
  void purge(State state, Done<size_t> done);

 private:
  // A compare-and-swap loop: read() fetches the key, `decide` derives a write, and write() commits that write if the
  // key is unchanged, or else starts again. A write without changes succeeds at once. `decide` may add only the
  // conditions of require_dependencies().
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
  // Requires that each task of `after` exists, and writes its *pin*: a key whose new revision keeps the queue's leader
  // from deleting the task before the leader has seen the new dependant.
  void require_dependencies(Write& write, const std::vector<std::string>& after) const;
  // Passes true if the stored task has data with this hash.
  void compare_with_stored(const std::string& id, size_t data_hash, Done<bool> done);
  Error missing_dependency(const std::string& key) const;

  client::Api& api_;
  const Keys keys_;
  const Duration timeout_;
  uint64_t sequence_ = 0;  // orders the submissions that share a transaction
  Batcher batcher_;
  Batcher reserve_batcher_;  // may exceed the storage quota, so that a full queue can still be reduced
  Intake intake_;
  std::map<uint64_t, Purge> purges_;
  uint64_t last_purge_ = 0;
  Guard guard_;
};

}  // namespace witan::tasks
