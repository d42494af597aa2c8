// RequestTimes: measures the phases of this member's requests, and logs the slow ones. Runs on the state's loop.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <string>
#include <string_view>
#include <utility>

#include "core/node/ports/client_port.h"
#include "core/raft/types.h"
#include "core/store/command.h"
#include "foundation/base/log.h"
#include "foundation/base/time.h"
#include "foundation/env/activity.h"
#include "foundation/env/loop.h"
#include "foundation/env/metrics.h"

namespace witan::node {

// The first key or path that a command names; empty if there is none.
std::string_view first_key_of(const store::Body& body);

class RequestTimes {
 public:
  static constexpr size_t kKept = 50;  // slow requests for the console

  // A request is slow if it takes `limit` or longer; zero: no request is slow.
  RequestTimes(env::Loop& loop, Duration limit, Logger logger)
      : loop_(loop), limit_(limit), logger_(std::move(logger)) {}

  // ---- Causes of delays
  void set_has_leader(bool has_leader);
  // A write of this member's log has taken long.
  void on_slow_write(Instant begun, Instant ended) { add_span(slow_writes_, begun, ended); }
  // The entries up to `last` are committed now. Those up to `applied` are applied.
  void on_committed(raft::Index last, raft::Index applied);

  // ---- Ends of requests
  // The entry `index`, which on_committed() has reported, was applied.
  void write_applied(const Arrival& arrival, raft::Index index, const store::Body& body);
  void write_failed(const Arrival& arrival);
  // The read has ended, and its execution began at `begun`; never() if it was not executed. An empty `command` stands
  // for Client::sync(), for which the state only confirms its revision.
  void read_ended(const Arrival& arrival, Instant begun, std::string_view command);

  void measure(env::MetricPage& page) const;

 private:
  using Spans = std::deque<std::pair<Instant, Instant>>;
  // The times at which a request has left its phases.
  struct Course {
    Arrival arrival;
    Instant agreed;  // the write is committed, or the read is confirmed
    Instant ended;
    bool writes = false;
  };

  static void add_span(Spans& spans, Instant begun, Instant ended);
  bool is_slow(const Arrival& arrival, Instant now) const {
    return limit_ > Duration(0) && now - arrival.sent >= limit_;
  }
  void record(const Course& course, std::string what);

  env::Loop& loop_;
  const Duration limit_;
  Logger logger_;
  Spans leaderless_{{Instant(), Instant::never()}};  // the last one ends never() while no leader is known
  Spans slow_writes_;
  std::deque<std::pair<raft::Index, Instant>> commits_;  // the last index of each delivery that is not applied yet
  env::DurationHistogram commit_times_;
  std::deque<env::SlowRequest> slow_;
  uint64_t slow_count_ = 0;
  uint64_t logged_count_ = 0;  // `slow_count_` at the last line of the log
  Instant next_line_;
};

}  // namespace witan::node
