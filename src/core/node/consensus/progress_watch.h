// ProgressWatch: collects the facts for judge_progress() at each heartbeat interval, and carries out the judgement
// (core G2). It runs on the loop of consensus, so that it also sees a state whose loop is stuck.
//
// Each raft message carries the raft::Report of its sender. So a follower learns how far its leader is, and a leader
// learns whether its followers would do better without it.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <span>
#include <utility>

#include "core/node/consensus/cluster_clock.h"
#include "core/node/consensus/leader_calls.h"
#include "core/node/consensus/log_writer.h"
#include "core/node/consensus/progress_rules.h"
#include "core/node/consensus/raft_driver.h"
#include "core/node/member_progress.h"
#include "core/peer/peer.h"
#include "foundation/base/log.h"
#include "foundation/env/metrics.h"
#include "foundation/env/timer.h"

namespace witan::node {

// Measures a WorkWait from samples of two rising indexes.
class WaitMeter {
 public:
  // The work up to `done` is complete, and that up to `wanted` exists. `passed` is the time since the last sample.
  void sample(Duration passed, raft::Index done, raft::Index wanted);
  const WorkWait& wait() const { return wait_; }
  // The work has advanced in a way that the indexes do not show.
  void clear_idle() { wait_.idle = {}; }

 private:
  struct Mark {
    raft::Index last;  // of the work that a sample has found to be new
    Duration at;       // on clock_
  };

  Duration clock_{};  // the sum of all `passed`
  std::deque<Mark> marks_;
  raft::Index done_;
  WorkWait wait_;
};

// Measures for how long the leader has answered none of the waiting calls of one kind.
class CallMeter {
 public:
  // Earlier calls do not count.
  explicit CallMeter(const LeaderCalls::Counts& counts) : last_(counts) {}
  // A failed call counts as waiting for `retry_time`, because its work waits for the next attempt.
  void sample(Duration passed, const LeaderCalls::Counts& counts, Duration retry_time);
  Duration idle() const { return idle_; }

 private:
  LeaderCalls::Counts last_;
  Duration failure_counts_for_{};
  Duration idle_{};
};

class ProgressWatch {
 public:
  // All references must outlive the watch.
  struct Parts {
    RaftDriver& driver;
    const LogWriter& log;
    const LeaderCalls& calls;
    const ClusterClock& clock;
    bool leaves_when_slow = true;
    std::function<void(const MemberProgress&)> on_change;
    Logger logger;
  };

  explicit ProgressWatch(Parts parts) : parts_(std::move(parts)), timer_(parts_.driver.loop()) {}

  void start(peer::Peers& peers);
  void on_report(MemberId from, const raft::Report& report);
  void on_committed(std::span<const raft::Entry> entries);
  // This member has begun to receive a snapshot.
  void on_snapshot() { snapshot_after_ = parts_.driver.raft().applied_index(); }
  // The state has received a result of `on_change`. That shows a stuck state also while no committed entry waits.
  void on_confirmed() { --unconfirmed_; }
  // The leader or the term has changed.
  void forget_leader();

  const MemberProgress& progress() const { return progress_; }
  // True if this member must not take over the leadership.
  bool is_unfit() const { return judgement_.is_unfit; }
  // True if the other member would be a poor leader by its own judgement.
  bool avoids_leading(MemberId member) const;
  void measure(env::MetricPage& page) const;

 private:
  struct Heard {
    raft::Report report;
    Instant at;
  };

  void sample();
  void measure_waits(Duration passed);
  ProgressFacts facts() const;
  Duration forwarding() const { return std::max(forwards_.idle(), questions_.idle()); }
  bool fails_followers() const;
  bool others_can_lead() const;
  // Returns null if the member has sent no message within an election timeout.
  const raft::Report* fresh_report(MemberId member) const;
  raft::Report own_report() const;
  void publish(const Judgement& judgement);
  void steer_raft(const Judgement& judgement);
  Instant now() const { return parts_.driver.loop().now(); }
  Duration election() const { return parts_.driver.options().election; }

  Parts parts_;
  peer::Peers* peers_ = nullptr;  // from start() on
  env::Timer timer_;
  Instant sampled_;
  std::map<MemberId, Heard> heard_;  // only members of the configuration

  Duration leaderless_{};
  Duration led_for_{};  // by the present leader
  WaitMeter apply_;
  size_t unconfirmed_ = 0;  // see on_confirmed()
  Duration unconfirmed_for_{};
  WaitMeter behind_;
  WaitMeter commit_;
  size_t committed_bytes_ = 0;                 // since commit_ was reset
  std::optional<raft::Index> snapshot_after_;  // the applied index, until a received snapshot has raised it
  // These two kinds of calls use different connections, so each may be stuck alone.
  CallMeter forwards_{parts_.calls.forwards()};
  CallMeter questions_{parts_.calls.questions()};
  std::optional<Instant> forwarding_stalled_at_;
  bool has_logged_disk_ = false;  // for the unfinished write

  // Each instant is the end of the time for which an observation counts.
  Instant slow_disk_counts_until_;
  Instant complaint_counts_until_;
  Instant retreats_count_until_;
  int retreats_ = 0;

  Judgement judgement_;
  MemberProgress progress_;
};

}  // namespace witan::node
