// Counter: a number that programs on several machines increment. Each increment counts once, even if requests are lost
// or retried.
#pragma once

#include <cstdint>
#include <deque>
#include <optional>
#include <string>

#include "client/connection/api.h"
#include "client/connection/backoff.h"
#include "client/connection/messages.h"
#include "client/connection/session.h"
#include "foundation/base/function.h"
#include "foundation/base/guard.h"
#include "foundation/base/result.h"
#include "foundation/base/time.h"
#include "foundation/env/loop.h"

namespace witan::client {

// The key of the counter contains its value as decimal text; an absent key counts as 0. Marker keys below "<key>.adds/"
// record which increments were applied. The markers belong to the session's lease. The key "<key>.adds/counter" has no
// lease, and keeps `witan undo` from rolling the counter back.
//
// All calls and callbacks run on the loop of the session's Api. Callbacks must not destroy the counter.
class Counter {
 public:
  // Calls end after `timeout` at the latest. `session` must outlive the counter.
  Counter(Session& session, std::string key, Duration timeout);
  // Drops pending callbacks.
  ~Counter();
  Counter(const Counter&) = delete;
  Counter& operator=(const Counter&) = delete;

  // Adds `n`, which can be negative, and calls `done` once with the value after this increment. Increments that begin
  // while others are under way are combined into one transaction. Errors:
  //   Unknown  the increment counts once or not at all
  //   Invalid  the key contains something else than a number
  //   Refused  the sum would not fit into 64 bits, or a restore may have rolled the counter back
  //   others   certainly not done; as returned by the server
  void add(int64_t n, Function<void(Result<int64_t>)> done);
  // Reads the value. Errors: Invalid as above; otherwise those of Api::range.
  void value(Function<void(Result<int64_t>)> done) const;

 private:
  struct Add {
    int64_t n = 0;
    Instant deadline;
    Function<void(Result<int64_t>)> done;  // null once called
  };

  void begin();
  void attempt();
  void read_restored(LeaseId lease, Duration timeout);
  void send(LeaseId lease);
  std::optional<int64_t> sum() const;
  TxnRequest request(std::optional<int64_t> sum) const;
  void on_added(const TxnResponse& response, int64_t sum);
  void on_conflict(const TxnResponse& response);
  void on_error(const Error& error);
  void finish(int64_t before, Duration pause);
  void fail_late(Instant limit, const Error& error);
  void fail_all(const Error& error);
  Instant deadline() const;
  Duration yield(const RangeResponse* waiting);
  void set_timer(Duration pause, void (Counter::*step)());

  Session& session_;
  const std::string key_;
  const Duration timeout_;
  const Session::ListenerId listener_;  // also distinguishes the markers of the counters of a session

  std::deque<Add> queue_;  // not begun, in the order of add()
  std::deque<Add> batch_;  // in one transaction, which is repeated until its outcome is known
  bool busy_ = false;      // there is a batch, or begin() will run
  uint64_t batch_id_ = 0;
  bool unsure_ = false;       // a transaction of the batch has an unknown outcome
  bool changed_ = false;      // unsure_, and the counter has changed, but no marker identifies the writer
  bool marker_lost_ = false;  // unsure_, and the lease of that transaction has ended
  int conflicts_ = 0;         // of the batch
  env::TimerId timer_ = 0;
  Backoff backoff_;

  // The state that the next transaction expects.
  int64_t value_ = 0;
  Revision value_revision_ = 0;   // mod_revision of key_; 0: absent, or not known yet
  LeaseId lease_ = 0;             // owner of the marker; 0: there is none
  std::string marker_;            // the key that names the last batch of this counter
  Revision marker_revision_ = 0;  // mod_revision of marker_; 0: absent

  LeaseId checked_lease_ = 0;                // during which restored_ was read
  Revision restored_ = 0;                    // as RangeResponse::restored
  std::optional<uint64_t> restores_at_add_;  // Api::restores() at the last increment of this object

  Revision waiting_revision_ = 0;  // of the last session that was seen waiting
  Instant waiting_seen_;
  Backoff yields_;
  Guard guard_;
};

}  // namespace witan::client
