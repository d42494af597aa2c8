// RangeFollower: delivers the keys of a range and then their changes in slices, so that a large range does not keep the
// loop from renewing leases. Unlike Cache, the follower keeps no copy of the keys.
#pragma once

#include <deque>
#include <memory>
#include <optional>
#include <string>

#include "client/connection/api.h"
#include "client/connection/backoff.h"
#include "client/connection/messages.h"
#include "client/connection/pager.h"
#include "client/connection/view_watch.h"
#include "foundation/base/function.h"
#include "foundation/env/once_per_turn.h"
#include "foundation/env/timer.h"

namespace witan::client {

// Keeps trying while no server answers. All calls and callbacks run on the loop of the Api. Callbacks must not destroy
// the follower.
class RangeFollower {
 public:
  struct Handlers {
    Function<void(const Event&)> on_change;
    Function<void()> on_current;  // is_current() has become true, or revision() has risen
    // The delivered changes cannot be continued, because the history was compacted, the cluster was restored, or the
    // servers have sent a refusal for which Resumption::waits() holds. Nothing is delivered until restart().
    Function<void()> on_stale;
    Function<void(const Error&)> on_error;  // the servers refuse the range
    // Passes each refusal to on_error, for a single call, and for an owner that must react to the refusal.
    bool ends_at_refusal = false;
  };

  // `api` must outlive the follower. `range_end` is as in RangeRequest.
  RangeFollower(Api& api, std::string key, std::string range_end, Handlers handlers);

  // Delivers all keys again. Requires that on_stale or on_error was the last callback.
  void restart();
  // Whether the delivered changes add up to the state of revision().
  bool is_current() const { return watch_ != nullptr && backlog_.empty(); }
  Revision revision() const { return revision_; }
  // As RangeResponse::restored. Valid from the first callback on.
  Revision restored() const { return restored_; }

 private:
  // Delivers the keys of a page, and starts the watch after the last page.
  void on_page(Result<RangeResponse> page);
  // Appends the events to the backlog.
  void on_batch(ViewBatch batch);
  // Delivers one slice of the backlog.
  void deliver();
  // Drops the watch and the backlog, and calls on_stale or on_error after a pause.
  void stop(const Error& error);

  Api& api_;
  const std::string key_;
  const std::string range_end_;
  Handlers handlers_;
  Revision revision_ = 0;  // of all pages, and then of the last change in backlog_; 0: no page has arrived
  Revision restored_ = 0;
  Life life_ = Life::Starting;
  std::optional<Pager> pager_;
  std::unique_ptr<ViewWatch> watch_;  // null until the last page has arrived
  std::deque<Event> backlog_;
  Backoff backoff_;
  env::Timer timer_;
  env::OncePerTurn deliver_;
};

}  // namespace witan::client
