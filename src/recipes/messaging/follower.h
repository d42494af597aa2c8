// Follower: reads and watches the keys of a group, and delivers its events in order (rule G5).
// The numbered rules are in docs/internals/guarantees/messages.md.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "client/connection/api.h"
#include "client/connection/backoff.h"
#include "client/connection/pager.h"
#include "client/connection/view_watch.h"
#include "foundation/base/function.h"
#include "foundation/env/timer.h"
#include "recipes/messaging/event.h"
#include "recipes/messaging/member_table.h"

namespace witan::messaging {

// The retention of events is the history of the cluster. After a compaction of events that were not delivered, and
// after a restore, the follower reads the keys again and delivers a Gap. All calls and callbacks run on the loop of the
// Api. Callbacks must not destroy the follower.
class Follower {
 public:
  struct Handlers {
    // The table has changed. The events are those of whole revisions, and may be none. The first event is the View.
    Function<void(std::vector<Event>)> on_events;
    // The servers refuse to let this client read the keys. The follower keeps trying.
    Function<void(Error)> on_refused;
  };

  // `api` must outlive the follower.
  Follower(client::Api& api, const std::string& group, Handlers handlers);

  const MemberTable& table() const { return table_; }
  // The revision of the table; 0 before the first listing.
  Revision revision() const { return revision_; }

 private:
  // Reads the keys from the first one.
  void list();
  // Reads the keys of the first prefix of unread_ at `revision`; 0: the present revision.
  void read_prefix(Revision revision);
  // Collects the keys of a page.
  void on_page(Result<client::RangeResponse> page);
  // Replaces the table by listed_, delivers the View or a Gap, and starts the watch.
  void adopt_listing();
  // Applies changes to the table, and delivers their events.
  void on_batch(const client::ViewBatch& batch);
  // Reports a refusal, and lists again after a pause.
  void on_failure(const Error& error);

  client::Api& api_;
  Handlers handlers_;
  MemberTable table_;
  Revision revision_ = 0;
  std::optional<client::Pager> pager_;
  std::vector<std::string> unread_;           // the prefixes that follow the prefix of pager_
  client::ViewStart start_;                   // of the first prefix of the listing
  std::vector<client::KeyValue> listed_;      // the pages so far
  std::unique_ptr<client::ViewWatch> watch_;  // null during a listing
  client::Backoff backoff_;
  env::Timer timer_;  // for the next listing
};

}  // namespace witan::messaging
