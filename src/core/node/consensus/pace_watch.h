// PaceWatch: finds out whether the leader alone is slow, by its processor or its disk (core M14).
//
// Each member measures itself, in periods of one election timeout: how late its timers fire, and how long the writes of
// its log take. Round trips would not do, because a starved leader sees every follower as slow.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>

#include "core/node/calls.h"
#include "core/node/consensus/raft_driver.h"
#include "core/node/ports/member_calls.h"
#include "foundation/base/rng.h"
#include "foundation/env/timer.h"

namespace witan::node {

class PaceWatch {
 public:
  // Returns the processor time that this process has used. Null: not known.
  using ProcessorTime = Duration (*)();

  // `driver` and `calls` must outlive this object.
  PaceWatch(RaftDriver& driver, MemberCalls& calls, ProcessorTime processor_time, const Rng& rng)
      : driver_(driver), calls_(calls), processor_time_(processor_time), rng_(rng), timer_(driver.loop()) {}

  // Starts to measure, unless this has happened. A single member needs no measurements.
  void start();
  void on_write(Duration took) { writes_.add(took); }
  // The leader or the term has changed.
  void forget();

  const Pace& own() const { return own_; }
  // True if this member has led, and has been much slower than all other voters, for several periods.
  bool is_slow_alone() const;
  // True if `voter` has reported a pace in the last period, and is not slow.
  bool is_quick(MemberId voter) const;
  // True if `voter` has reported that it is slow, and much slower than this member.
  bool is_much_slower(MemberId voter) const;

 private:
  struct Mean {
    void add(Duration span) {
      sum += span;
      ++count;
    }
    uint32_t in_us() const;

    Duration sum{};
    int64_t count = 0;
  };

  void sample_later();
  void end_period();
  // Extends or ends the series of periods in which this leader alone was slow.
  void judge_period(const Pace& pace);
  void ask_voters();
  bool is_slow(const Pace& pace) const;
  // True if `one` is slow in processor or disk, and much slower there than `other`.
  bool lags(const Pace& one, const Pace& other) const;

  RaftDriver& driver_;
  MemberCalls& calls_;
  const ProcessorTime processor_time_;
  Rng rng_;
  env::Timer timer_;
  std::optional<Instant> period_began_;  // none before start()
  Duration used_before_period_{};
  Mean delays_;  // of the present period
  Mean writes_;
  Pace own_;  // of the last period; for the disk, of the last period with a write
  std::map<MemberId, Pace> reported_;
  std::set<MemberId> old_releases_;  // voters that do not know the call, and would log each one
  int slow_periods_ = 0;
};

}  // namespace witan::node
