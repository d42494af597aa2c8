// Follower: reads and watches the keys of a group, and delivers its events in order (rule G5).
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "base/function.h"
#include "base/guard.h"
#include "base/result.h"
#include "client/api.h"
#include "client/backoff.h"
#include "client/listing.h"
#include "client/watch.h"
#include "env/timer.h"
#include "messaging/event.h"
#include "messaging/roster.h"

namespace witan::messaging {

// The retention of events is the history of the cluster. After a compaction of events that were not delivered, and
// after a restore, the follower reads the keys again and delivers a Gap. All calls and callbacks run on the loop of the
// Api. Callbacks must not destroy the follower.
class Follower {
 public:
  struct Handlers {
    // The roster has changed. The events are those of whole revisions, and may be none. The first event is the View.
    Function<void(std::vector<Event>)> on_events;
    // The servers refuse to let this client read the keys. The follower keeps trying.
    Function<void(Error)> on_refused;
  };

  // `api` must outlive the follower.
  Follower(client::Api& api, const std::string& group, Handlers handlers);

  const Roster& roster() const { return roster_; }
  // The revision of the roster; 0 before the first listing.
  Revision revision() const { return revision_; }

 private:
  void list();
  void on_listing(const client::Listing& listing);
  void on_failure(const Error& error);
  void check_later();
  void on_checked(const client::ResponseHeader& header, Revision before);

  client::Api& api_;
  Handlers handlers_;
  Roster roster_;
  Revision revision_ = 0;
  Revision newest_ = 0;                   // the highest revision that the cluster is known to have reached
  uint64_t restores_ = 0;                 // Api::restores() at the last listing
  uint64_t listings_ = 0;                 // the answers to checks of earlier listings are ignored
  std::unique_ptr<client::Watch> watch_;  // null during a listing
  client::Backoff backoff_;
  env::Timer timer_;  // for the next listing or check
  Guard guard_;
};

}  // namespace witan::messaging
