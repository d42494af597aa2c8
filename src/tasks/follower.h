// Follower: delivers the keys of a range and then their changes in slices, so that a large range does not keep the loop
// from renewing leases.
#pragma once

#include <deque>
#include <string>

#include "base/function.h"
#include "base/result.h"
#include "client/api.h"
#include "client/cache.h"
#include "client/table.h"
#include "env/once_per_turn.h"
#include "tasks/keys.h"

namespace witan::tasks {

// All calls and callbacks run on the loop of the Api. Callbacks must not destroy the follower.
class Follower {
 public:
  struct Handlers {
    Function<void(const client::TableChange&)> on_change;
    Function<void()> on_current;           // is_current() has become true, or revision() has risen
    Function<void(const Error&)> on_error;  // the servers refuse the first read; the follower keeps trying
  };

  // `api` must outlive the follower. `range_end` is as in RangeRequest.
  Follower(client::Api& api, std::string key, std::string range_end, Handlers handlers);

  // Whether the delivered changes add up to the state of revision().
  bool is_current() const { return backlog_.empty() && revision() != 0; }
  Revision revision() const { return cache_.revision(); }

 private:
  void deliver();

  Handlers handlers_;
  std::deque<client::TableChange> backlog_;
  env::OncePerTurn deliver_;
  client::Cache cache_;
};

}  // namespace witan::tasks
