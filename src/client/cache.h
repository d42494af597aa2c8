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

#include "base/function.h"
#include "base/guard.h"
#include "base/result.h"
#include "base/time.h"
#include "client/api.h"
#include "client/backoff.h"
#include "client/messages.h"
#include "client/table.h"
#include "client/watch.h"
#include "env/loop.h"
#include "env/once_per_turn.h"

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
// The cache works in slices (client/slices.h), and shows a state only when the state is complete. An update can have
// any number of changes, so `on_update` should work in slices, too. It may move the changes out of the update.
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
  // Destroys the callback without a call. Ignores waits that have ended.
  void stop_waiting(WaitId id);
  // Calls `notify` each time that the servers refuse to let this client read or watch the range.
  void on_refusal(Function<void(const Error&)> notify) { on_refusal_ = std::move(notify); }

 private:
  struct Waiter {
    Revision revision = 0;
    env::TimerId timer = 0;
    Function<void(Result<>)> done;
  };

  void list();
  void read_page();
  void on_page(const RangeResponse& page);
  void on_page_error(const Error& error);
  void compare_listing();
  void drop_unfinished();

  void watch();
  void on_batch(WatchBatch batch);
  void apply_backlog();
  void apply(const Event& event);
  void show_next();
  void on_progress(Revision revision);
  void check();
  void on_checked(const ResponseHeader& header, Instant sent, Revision before);
  void catch_up();
  void poll();
  void poll_by(Instant when);

  void report(CacheUpdate update);
  void finish_waiter(WaitId id, const Result<>& result);
  void fail_waiters(const Error& error);
  template <class Next>
  auto in_this_phase(Next next);
  void set_timer(Duration pause, void (Cache::*step)());

  Api& api_;
  const std::string key_;
  const std::string range_end_;
  const std::optional<std::string> only_key_;
  Function<void(CacheUpdate&)> on_update_;
  Function<void(const Error&)> on_refusal_;
  Table table_;
  Revision revision_ = 0;
  Instant confirmed_;
  uint64_t restores_ = 0;  // Api::restores() at the end of the listing
  uint64_t cluster_ = 0;   // the id of the cluster that the state comes from

  // Each listing and each watch starts a new phase. Responses to requests of earlier phases are ignored.
  uint64_t phase_ = 0;
  env::TimerId timer_ = 0;  // for the next page or check()
  Backoff backoff_;

  Table next_;          // the state that is being built
  CacheUpdate update_;  // the changes from table_ to next_ so far
  env::OncePerTurn next_slice_;

  TableBuilder listed_;                        // the pages so far
  std::string page_key_;                       // the first key of the next page
  std::optional<TableDifference> difference_;  // after the last page, until the listing is shown
  ResponseHeader list_header_;                 // header of the first page; all pages have its revision
  Instant list_begun_;
  int64_t page_limit_;  // keys

  std::deque<WatchBatch> backlog_;  // received, but not in table_
  size_t applied_ = 0;              // events of the first batch that are in next_
  size_t backlog_events_ = 0;
  bool paused_ = false;           // the watch was ended because of the backlog
  std::unique_ptr<Watch> watch_;  // null during a listing or a pause
  Revision newest_ = 0;           // the cluster's revision at `newest_at_`; 0: the cache has caught up
  Instant newest_at_;
  env::TimerId poll_timer_ = 0;
  Instant poll_at_;      // of poll_timer_
  Duration poll_pause_;  // before the next poll

  std::map<WaitId, Waiter> waiters_;
  WaitId last_waiter_ = 0;
  Guard guard_;
};

}  // namespace witan::client
