// Backlog: follows the unfinished tasks of a queue, for a producer that keeps the queue's limit.
#pragma once

#include <cstddef>
#include <optional>
#include <set>
#include <string>

#include "client/connection/api.h"
#include "client/connection/range_follower.h"
#include "foundation/base/function.h"
#include "recipes/tasks/keys.h"

namespace witan::tasks {

// All calls and callbacks run on the loop of the Api, which must outlive the backlog.
class Backlog {
 public:
  // `on_change` runs when the answers below may have changed, and must not destroy the backlog.
  Backlog(client::Api& api, const Keys& keys, Task on_change);

  bool is_current() const { return follower_.is_current(); }
  // Set for good if the servers refuse to let this client read the queue.
  const std::optional<Error>& error() const { return error_; }
  size_t size() const { return open_.size() + expected_.size(); }

  // Counts a task whose creation is being sent, until its key changes. Returns false if the task is counted already.
  bool expect(const std::string& id);
  // The expected task was not created.
  void withdraw(const std::string& id) { expected_.erase(id); }

 private:
  // Updates both sets with the change of a record.
  void count(const client::Event& change);
  // Drops both sets, and reads the queue again.
  void start_again();

  const Keys keys_;
  Task on_change_;
  std::set<std::string> open_;
  std::set<std::string> expected_;  // not in open_
  std::optional<Error> error_;
  client::RangeFollower follower_;
};

}  // namespace witan::tasks
