// Cache: a copy of the keys of a range, which a watch keeps up to date.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "client/connection/api.h"
#include "client/connection/backoff.h"
#include "client/connection/messages.h"
#include "client/connection/pager.h"
#include "client/connection/table.h"
#include "client/connection/view_watch.h"
#include "foundation/base/function.h"
#include "foundation/base/result.h"
#include "foundation/base/time.h"
#include "foundation/env/loop.h"
#include "foundation/env/once_per_turn.h"
#include "foundation/env/timer.h"

namespace witan::client {

// The difference between two states of a cache.
struct CacheUpdate {
  std::vector<TableChange> changes;  // whole revisions, in order; empty if only the revision or the time rose
  Revision revision = 0;             // the cache has all changes up to this revision
  size_t bytes = 0;                  // of the keys and values in `changes`
  bool listed = false;               // the changes are the difference to a new listing
};

// Reads the range in pages at one revision, and then applies the changes of each later revision as a whole. Keeps its
// last state while no server answers. If the history that the cache needs was compacted, or if the cluster was restored
// to an older state, the cache reads the range again and reports the difference as one update; only then can the
// revision fall. All calls and callbacks run on the loop of the Api. Callbacks must not destroy the cache.
//
// The cache works in slices (client/connection/slices.h), and shows a state only when the state is complete. An update
// can have any number of changes, so `on_update` should work in slices, too. It may move the changes out of the update.
class Cache {
 public:
  // Starts to read at once. `range_end` is as in RangeRequest. Calls `on_update` after each change of the cached state.
  // The first update contains all keys that exist. `api` must outlive the cache.
  //
  // With `only_key`, the cache reads and holds only that key. Its updates still have the later changes of the whole
  // range, except for those that a listing skips.
  Cache(Api& api, std::string key, std::string range_end, Function<void(CacheUpdate&)> on_update,
        std::optional<std::string> only_key = std::nullopt);
  // Destroys the callbacks of wait_for() without a call.
  ~Cache();
  Cache(const Cache&) = delete;
  Cache& operator=(const Cache&) = delete;

  // The state. Empty, with the revision 0, until the range was read for the first time.
  const Table& table() const { return table_; }
  Revision revision() const { return revision_; }
  // The cache had all changes that were acknowledged before this time. Rises every few seconds while servers answer.
  Instant confirmed() const { return confirmed_; }

  // Calls `done` once, as soon as the cache has all changes up to `revision`; 0: the first complete state. Errors:
  //   Timeout  `limit` has passed
  //   others   the servers refuse to let this client read the range. The cache keeps trying
  using WaitId = uint64_t;  // never reused within a cache
  WaitId wait_for(Revision revision, Instant limit, Function<void(Result<>)> done);
  // From now on, the waits continue after each refusal for which Resumption::waits() holds.
  void resume_waits() { resumes_waits_ = true; }
  // Destroys the callback without a call. Ignores waits that have ended.
  void stop_waiting(WaitId id);
  // Calls `notify` each time that the servers refuse to let this client read or watch the range.
  void on_refusal(Function<void(const Error&)> notify) { on_refusal_ = std::move(notify); }
  // From now on, the updates need to have only the changes of keys with these prefixes (ViewOptions::prefixes).
  // Requires `only_key`, which must have one of the prefixes.
  void set_prefixes(std::vector<std::string> prefixes);

 private:
  struct Waiter {
    Revision revision = 0;
    env::TimerId timer = 0;
    Function<void(Result<>)> done;
  };

  // Drops all unfinished work, and reads the range from its first key.
  void list();
  // Adds a page to listed_, and starts the comparison after the last page.
  void on_page(const Result<RangeResponse>& page);
  // Compares one slice of the listing with table_. Shows the listing and starts the watch after the last slice.
  void compare_listing();
  // Frees the states and changes that are not shown, in slices.
  void drop_unfinished();
  // Reports a refusal, and lists again after a pause.
  void on_failure(const Error& error);

  // Continues the listing by a watch.
  void watch();
  // Appends a batch to the backlog, and pauses the watch if the backlog is full.
  void on_batch(ViewBatch batch);
  // Applies one slice of the backlog to next_, and shows each complete state.
  void apply_backlog();
  void apply(const Event& event);
  // Makes next_ the state, reports update_, and ends the waits that are satisfied. revision_ must be that of next_.
  void show_next();

  // Tells the watch the lowest revision for which a caller waits.
  void hurry();
  // Calls the callback of a wait, unless the wait has ended.
  void finish_waiter(WaitId id, const Result<>& result);
  void fail_waiters(const Error& error);

  Api& api_;
  const std::string key_;
  const std::string range_end_;
  const std::optional<std::string> only_key_;
  std::vector<std::string> prefixes_;
  Function<void(CacheUpdate&)> on_update_;
  Function<void(const Error&)> on_refusal_;
  Table table_;
  Revision revision_ = 0;
  Instant confirmed_;
  env::Timer pause_;  // before the next listing
  Backoff backoff_;

  Table next_;          // the state that is being built
  CacheUpdate update_;  // the changes from table_ to next_ so far
  env::OncePerTurn next_slice_;

  std::optional<Pager> pager_;
  TableBuilder listed_;                        // the pages so far
  std::optional<TableDifference> difference_;  // after the last page, until the listing is shown
  Instant list_begun_;

  std::deque<ViewBatch> backlog_;  // received, but not in table_
  size_t applied_ = 0;             // events of the first batch that are in next_
  size_t backlog_events_ = 0;
  std::unique_ptr<ViewWatch> watch_;  // null during a listing, and before it

  std::map<WaitId, Waiter> waiters_;
  WaitId last_waiter_ = 0;
  bool resumes_waits_ = false;
};

}  // namespace witan::client
