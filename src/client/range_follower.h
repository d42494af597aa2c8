// RangeFollower: delivers the keys of a range and then their changes in slices, so that a large range does not keep the
// loop from renewing leases. Unlike Cache, the follower keeps no copy of the keys.
#pragma once

#include <cstdint>
#include <deque>
#include <memory>
#include <string>

#include "base/function.h"
#include "base/guard.h"
#include "base/result.h"
#include "client/api.h"
#include "client/backoff.h"
#include "client/messages.h"
#include "client/watch.h"
#include "env/once_per_turn.h"
#include "env/timer.h"

namespace witan::client {

// Whether a read that has failed with the error may succeed later.
inline bool is_passing(const Error& error) {
  return error.code == Code::Unavailable || error.code == Code::Unknown || error.code == Code::Exhausted;
}

// Keeps trying while no server answers. All calls and callbacks run on the loop of the Api. Callbacks must not destroy
// the follower.
class RangeFollower {
 public:
  struct Handlers {
    Function<void(const Event&)> on_change;
    Function<void()> on_current;  // is_current() has become true, or revision() has risen
    // The delivered changes cannot be continued, because the history was compacted or the cluster was restored. Nothing
    // is delivered until restart().
    Function<void()> on_stale;
    Function<void(const Error&)> on_error;  // the servers refuse the range; the last callback
  };

  // `api` must outlive the follower. `range_end` is as in RangeRequest.
  RangeFollower(Api& api, std::string key, std::string range_end, Handlers handlers);

  // Delivers all keys again. Requires that on_stale was the last callback.
  void restart();
  // Whether the delivered changes add up to the state of revision().
  bool is_current() const { return watch_ != nullptr && backlog_.empty(); }
  Revision revision() const { return revision_; }

 private:
  void read_page();
  void on_page(Result<RangeResponse> page);
  void watch();
  void deliver();
  void check();
  void stop(const Error& error);

  Api& api_;
  const std::string key_;
  const std::string range_end_;
  Handlers handlers_;
  std::string next_key_;   // of the next page
  Revision revision_ = 0;  // of all pages, and then of the last change in backlog_; 0: no page has arrived
  uint64_t cluster_ = 0;
  std::unique_ptr<Watch> watch_;  // null until the last page has arrived
  std::deque<Event> backlog_;
  Backoff backoff_;
  env::Timer timer_;
  env::OncePerTurn deliver_;
  std::unique_ptr<Guard> guard_;  // of the requests since restart()
};

}  // namespace witan::client
