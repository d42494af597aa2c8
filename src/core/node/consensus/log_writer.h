// LogWriter: writes raft's Persist outputs to the log on its own worker. One write with one sync is in progress at a
// time; outputs that arrive in the meantime share the next one (group commit).
//
// A log whose files were deleted or replaced is *lost* (core G5). No write completes from then on, as with a hanging
// disk, so the member acknowledges no entry and grants no vote. It does not end, because its memory may be the last
// copy.
#pragma once

#include <bitset>
#include <memory>
#include <optional>
#include <vector>

#include "core/raft/raft.h"
#include "core/wal/log.h"
#include "foundation/base/function.h"
#include "foundation/base/time.h"
#include "foundation/env/loop.h"
#include "foundation/env/metrics.h"
#include "foundation/env/timer.h"

namespace witan::node {

class LogWriter {
 public:
  // From now on the log is used on the worker only.
  LogWriter(std::unique_ptr<wal::Log> log, env::Loop& loop, env::Worker& worker);

  // Queues a write. The callback of on_durable() runs on the loop for every persist, in order, when it and all earlier
  // ones are on disk. After a failure the callback of on_failure() runs once, and no further persist becomes durable.
  void write(raft::Persist persist);
  void on_durable(Function<void(raft::Persist)> durable) { durable_ = std::move(durable); }
  void on_failure(Function<void(Error)> failed) { failed_ = std::move(failed); }
  // `unreadable` gets the error of each read() that fails, also if the entries were only deleted.
  void on_unreadable(Function<void(const Error&)> unreadable) { unreadable_ = std::move(unreadable); }
  void on_write(Function<void(Duration took)> written) { written_ = std::move(written); }
  // `slow` runs after each write that has taken `limit` or longer, before the callback of on_durable().
  void on_slow(Duration limit, Function<void(Instant begun, Instant ended)> slow) {
    slow_limit_ = limit;
    slow_ = std::move(slow);
  }

  // Reads the entries of [from, to] that the log still has, up to about `max_bytes`.
  void read(raft::Index from, raft::Index to, size_t max_bytes, Function<void(std::vector<raft::Entry>)> done);
  // Deletes the entries up to `index`, which a durable snapshot contains. If `index` is beyond the last entry, the log
  // restarts after `index`.
  void compact(raft::Index index);
  // Runs `done` when all earlier calls are completed.
  void drain(Task done);
  // Each write notices the loss of the log. This adds a check at each `interval`, for an idle member, until drain().
  void watch_for_loss(Duration interval);
  // Updates is_lost(), and then runs `done`.
  void check_for_loss(Task done);
  bool is_lost() const { return is_lost_; }
  // The age of the write in progress; zero if there is none.
  Duration busy_for() const { return busy_since_ ? loop_.now() - *busy_since_ : Duration::zero(); }
  // Adds the metrics of the log. Called on the loop.
  void measure(env::MetricPage& page) const;

 private:
  void start();
  void count_write(Instant begun);
  void fail_with(Error error);

  std::unique_ptr<wal::Log> log_;
  env::Loop& loop_;
  env::Worker& worker_;
  Function<void(raft::Persist)> durable_;
  Function<void(Error)> failed_;
  Function<void(const Error&)> unreadable_;
  Function<void(Duration)> written_;
  std::vector<raft::Persist> queued_;
  std::optional<Instant> busy_since_;
  bool failed_once_ = false;
  bool is_lost_ = false;
  bool is_watching_ = false;
  env::Timer watch_timer_{loop_};
  env::DurationHistogram writes_;  // durations of writes including their sync
  std::bitset<32> recent_;         // the last writes; a bit is set if the write was too slow for a healthy disk
  Instant last_write_;
  Duration slow_limit_{};
  Function<void(Instant, Instant)> slow_;
};

}  // namespace witan::node
