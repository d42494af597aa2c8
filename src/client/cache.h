// Cache: a copy of the keys of a range, which a watch keeps up to date.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>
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

namespace witan::client {

// The difference between two states of a cache.
struct CacheUpdate {
  std::vector<TableChange> changes;  // whole revisions, in order; empty if only the revision or the time rose
  Revision revision = 0;             // the cache has all changes up to this revision
};

// Reads the range in pages at one revision, and then applies the changes of each later revision as a whole. Keeps its
// last state while no server answers. If the history that the cache needs was compacted, or if the cluster was restored
// to an older state, the cache reads the range again and reports the difference as one update; only then can the
// revision fall. All calls and callbacks run on the loop of the Api. Callbacks must not destroy the cache.
class Cache {
 public:
  // Starts to read at once. `range_end` is as in RangeRequest. Calls `on_update` after each change of the cached state.
  // The first update contains all keys that exist. `api` must outlive the cache.
  Cache(Api& api, std::string key, std::string range_end, Function<void(const CacheUpdate&)> on_update);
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
  void finish_listing();

  void watch();
  void on_batch(const WatchBatch& batch);
  void on_progress(Revision revision);
  void check();
  void on_checked(const ResponseHeader& header, Instant sent, Revision before);
  void catch_up();
  void poll();
  void poll_by(Instant when);

  void report(const CacheUpdate& update);
  void finish_waiter(WaitId id, const Result<>& result);
  void fail_waiters(const Error& error);
  template <class Next>
  auto in_this_phase(Next next);
  void set_timer(Duration pause, void (Cache::*step)());

  Api& api_;
  const std::string key_;
  const std::string range_end_;
  Function<void(const CacheUpdate&)> on_update_;
  Table table_;
  Revision revision_ = 0;
  Instant confirmed_;
  uint64_t cluster_ = 0;  // the id of the cluster that the state comes from

  // Each listing and each watch starts a new phase. Responses to requests of earlier phases are ignored.
  uint64_t phase_ = 0;
  env::TimerId timer_ = 0;  // for the next page or check()
  Backoff backoff_;

  std::vector<Item> listed_;    // the pages so far
  ResponseHeader list_header_;  // header of the first page; all pages have its revision
  Instant list_begun_;
  int64_t page_limit_;  // keys

  std::unique_ptr<Watch> watch_;  // null during a listing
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
