// Keys: the keys of one task queue (docs/internals/formats/tasks.md).
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "client/connection/batcher.h"
#include "client/connection/messages.h"
#include "client/connection/names.h"
#include "services/inventory/recipe_keys.h"

namespace witan::tasks {

namespace paths = inventory::queue;

using client::Batcher;
using client::check_name;
using client::Condition;
using client::is_name;
using client::LeaseId;
using client::Revision;
using client::Write;
using client::Written;

// A worker is named "<16 random hexadecimal digits>/<its lease in hexadecimal>", so a new lease makes a new worker.
// Returns nothing if `worker` has another form.
std::optional<LeaseId> lease_of(std::string_view worker);

// The random part of a worker's name, which stays the same over all leases of one running worker.
inline std::string_view process_of(std::string_view worker) { return worker.substr(0, worker.find('/')); }

// The meaning of a key below Keys::state(). The views point into the key.
struct ParsedKey {
  enum class Kind : uint8_t { Foreign, Task, Assignment, Worker, Schedule };
  Kind kind = Kind::Foreign;
  std::string_view id{};      // of a task, also in an assignment; or the name of a schedule
  std::string_view worker{};  // of a worker or an assignment
};

// A function that gets an empty name returns the prefix of all keys of its kind.
class Keys {
 public:
  explicit Keys(std::string_view queue) : queue_(queue) {}

  const std::string& name() const { return queue_; }
  // The prefix of the next four kinds of keys, which the leader follows.
  std::string state() const { return join(paths::kState, {}); }
  std::string assignments(std::string_view worker) const { return join(paths::kAssigned, worker); }
  std::string schedule(std::string_view name) const { return join(paths::kSchedules, name); }
  std::string task(std::string_view id) const { return join(paths::kTasks, id); }
  std::string worker(std::string_view worker) const { return join(paths::kWorkers, worker); }
  std::string assignment(std::string_view worker, std::string_view id) const {
    return assignments(worker).append("/").append(id);
  }

  std::string data(std::string_view id) const { return join(paths::kData, id); }
  std::string result(std::string_view id) const { return join(paths::kResults, id); }
  // Written with each dependant of the task, so that a leader that has not seen the dependant cannot delete the task.
  std::string pin(std::string_view id) const { return join(paths::kPins, id); }
  std::string limit() const { return join(paths::kLimit, {}); }

  // The write that deletes all keys of a task. The task and its dependants were read at the revision `seen`.
  Write deletion(std::string_view id, Revision modified, Revision seen) const;

  ParsedKey parse(std::string_view key) const;

 private:
  std::string join(std::string_view folder, std::string_view name) const;

  std::string queue_;
};

}  // namespace witan::tasks
