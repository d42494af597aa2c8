// TableChanges: plans changes of users, roles, policies and tokens on current tables, and commits them. A plan runs
// again if another change came first. The changes of one loop run one after the other, so they do not conflict.
#pragma once

#include <deque>
#include <string>
#include <string_view>

#include "core/auth/tables.h"
#include "core/node/state_client.h"
#include "foundation/base/function.h"
#include "foundation/base/guard.h"
#include "foundation/env/loop.h"

namespace witan::api {

// The message of the error Refused for a caller without the rights of root.
inline constexpr std::string_view kPermissionDenied = "Permission denied";

class TableChanges {
 public:
  // Fills the change, which starts as auth::Change::of(tables). A plan that changes nothing needs no log entry.
  using Plan = Function<Result<>(const auth::Tables& tables, auth::Change& change)>;

  // Both must outlive this object. The destructor drops unfinished changes without a callback.
  TableChanges(env::Loop& loop, node::StateClient& client) : loop_(loop), client_(client) {}

  // `done` runs after the call has returned, and on success after the client's judge has the change. Errors: that of
  // the plan; Refused; Unavailable, without a leader; Exhausted, for full tables or a full queue; Unknown, if the
  // change may have been made.
  void run(std::string subject, Plan plan, Function<void(Result<>)> done, node::Requester requester = {});
  size_t waiting() const { return queue_.size(); }

 private:
  struct Work {
    std::string subject;
    Plan plan;
    Function<void(Result<>)> done;
    Instant deadline;
    node::Requester requester;
  };

  void sync();
  void attempt();
  void on_outcome(const node::Outcome& outcome);
  void finish(Result<> result);

  env::Loop& loop_;
  node::StateClient& client_;
  std::deque<Work> queue_;  // the first is in progress
  Guard guard_;
};

}  // namespace witan::api
