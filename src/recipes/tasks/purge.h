// Purge: deletes the tasks of one state at once. Needs no worker and no free quota.
#pragma once

#include <cstddef>
#include <map>
#include <optional>
#include <set>
#include <string>

#include "client/connection/api.h"
#include "client/connection/batcher.h"
#include "client/connection/range_follower.h"
#include "foundation/base/time.h"
#include "foundation/env/timer.h"
#include "recipes/tasks/keys.h"
#include "recipes/tasks/records.h"

namespace witan::tasks {

// Keeps the ended tasks that dependants need. Runs on the loop of the Api, which must outlive the purge.
class Purge {
 public:
  // Calls `done` once with the number of deleted tasks; `done` may destroy the purge. Fails if no server answers for
  // `timeout`. Requires another state than Running.
  Purge(client::Api& api, Keys keys, State state, Duration timeout, client::Api::Done<size_t> done);

 private:
  // Starts to read the records.
  void read();
  // Notes whether the record is to be deleted, and which dependencies it needs.
  void examine(const client::Event& change);
  // Fails the purge unless this function is called again within the timeout, or the reading ends.
  void expect_progress();
  // Sends the next deletions, or ends the purge.
  void delete_portion();
  // Counts one answer, and continues after the last one of the portion.
  void on_deleted(const Result<Written>& written);
  // Runs delete_portion() outside the callbacks of the follower and of the batcher, which must not be destroyed there.
  void continue_later();

  client::Api& api_;
  const Keys keys_;
  const State state_;
  const Duration timeout_;
  client::Api::Done<size_t> done_;
  std::map<std::string, Revision> candidates_;  // with their mod revisions
  std::set<std::string> needed_;                // by dependants
  Revision seen_ = 0;                           // of the complete listing; 0 before
  size_t undecided_ = 0;
  Result<size_t> result_ = size_t{0};
  Batcher batcher_;
  env::Timer timer_;
  std::optional<client::RangeFollower> follower_;
};

}  // namespace witan::tasks
