// Consensus: raft with its log and peers. Orders commands, makes them durable, and delivers committed entries to the
// state machine. Each of the two has its own loop, so that a delete of a million keys does not delay a heartbeat (core
// P4).
//
// This class connects the parts of consensus, and carries out the outputs of raft. Each part has its own header:
//   RaftDriver          feeds events to raft, and wakes it
//   ProposalSender      brings this member's proposals into the leader's log
//   ProposalAppender    the log of the leader, for the proposals of all members
//   MembershipServer    the membership on the leader
//   ChangeRequests      membership changes that clients of this member requested
//   RecordPublisher     this member's own record in the membership
//   LeadershipTransfer  hands leadership over
//   FollowerWatch       which followers answer the leader, and keep up with it
//   Autopilot           promotes joined members and spares, and prefers leaders
//   Admissions          lets empty servers join
//   Pruning             removes the members that the operator no longer wants
//   PaceWatch           whether the leader alone is slow
//   ProgressWatch       whether this member makes progress, and what follows if not
//   LeaderCalls         the calls that end when their leader is replaced
//   MemberFinder        finds members that have moved
//   VoteGate            delays the first election until the seeds have shown no successor
//   SeedWatch           notices another cluster at the seeds
//   ClusterClock        the stamps of entries
//   MemberLevels        the feature levels of the other members
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "core/node/calls.h"
#include "core/node/consensus/admissions.h"
#include "core/node/consensus/autopilot.h"
#include "core/node/consensus/change_requests.h"
#include "core/node/consensus/cluster_clock.h"
#include "core/node/consensus/leader_calls.h"
#include "core/node/consensus/leader_stats.h"
#include "core/node/consensus/leadership_transfer.h"
#include "core/node/consensus/log_writer.h"
#include "core/node/consensus/member_finder.h"
#include "core/node/consensus/member_levels.h"
#include "core/node/consensus/membership_server.h"
#include "core/node/consensus/pace_watch.h"
#include "core/node/consensus/progress_watch.h"
#include "core/node/consensus/proposal_appender.h"
#include "core/node/consensus/proposal_sender.h"
#include "core/node/consensus/pruning.h"
#include "core/node/consensus/raft_driver.h"
#include "core/node/consensus/record_publisher.h"
#include "core/node/consensus/seed_watch.h"
#include "core/node/consensus/snapshot_port.h"
#include "core/node/consensus/vote_gate.h"
#include "core/node/membership.h"
#include "core/node/observer.h"
#include "core/node/ports/consensus_port.h"
#include "core/node/ports/proposal.h"
#include "core/node/ports/remote.h"
#include "core/node/ports/state_port.h"
#include "core/peer/peer.h"
#include "core/raft/raft.h"
#include "foundation/base/function.h"
#include "foundation/base/lasting_warning.h"
#include "foundation/base/log.h"
#include "foundation/base/rng.h"
#include "foundation/env/loop.h"

namespace witan::node {

struct ConsensusOptions {
  raft::Options raft;
  MembershipOptions membership;
  std::vector<peer::PeerRecord> known_peers;  // members that a joining member connects to while it has no configuration
  WallTime newest_stamp;                      // in this member's state at the start (core C4)
  raft::Levels levels;                        // of this member at the start (core C5)
  Observer* observer = nullptr;
  FinderOptions finder;
  bool leaves_when_slow = true;
  PaceWatch::ProcessorTime processor_time = nullptr;
  std::function<void(const raft::Configuration&)> on_configuration;
  std::function<void(const MemberProgress&)> on_progress;
  std::function<void(const founding::ServerReport&)> on_successor;  // the member must yield (core M20)
  std::function<void(const Error&)> on_broken;                      // before the member ends with that error (core M8)
};

class Consensus final : public peer::Handler, public ConsensusPort, private RaftHandler {
 public:
  Consensus(ConsensusOptions options, raft::Initial initial, env::Loop& loop, LogWriter& log, SnapshotPort& snapshots,
            const StateRemotes& state, Rng rng, Logger logger);

  void connect(peer::Peers& peers) { peers_ = &peers; }
  // Starts the timers and takes part in the cluster. Requires connect().
  void start();

  // ---- Called by Node
  // Publishes this member's record; `done` runs when the committed configuration contains it.
  void publish(MemberRecord self, Task done) { publisher_.publish(std::move(self), std::move(done)); }
  // Transfers leadership if this member is the leader, then calls `done`, after `patience` at the latest.
  void retire(Duration patience, Task done) { transfer_.retire(patience, std::move(done)); }
  // Runs `removed` once, after a committed configuration has removed this member.
  void when_removed(Task removed) { when_removed_ = std::move(removed); }
  // See Node::on_report().
  void on_report(Function<void(peer::Responder)> report) { reporter_ = std::move(report); }
  // See Node::on_token_uses().
  void on_token_uses(Function<Blob(MemberId, std::string_view)> answer) { token_uses_ = std::move(answer); }
  const raft::Configuration& configuration() const { return driver_.raft().configuration(); }
  bool has_known_leader() const { return seeds_ && seeds_->served(); }
  const FinderOptions& finder_options() const { return options_.finder; }
  // Reports that no other member can connect to this one.
  void set_unreachable() { membership_.set_unreachable(); }
  void set_wanted(WantedNames names) { wanted_ = std::move(names); }
  size_t member_count() const { return driver_.raft().configuration().members.size(); }
  bool has_removed_members() const { return !driver_.raft().configuration().removed.empty(); }
  // Adds the metrics of the writes that wait for this member and its followers.
  void measure(env::MetricPage& page) const;

  // ConsensusPort
  void propose(std::vector<Proposal> proposals) override { proposals_.propose(std::move(proposals)); }
  void propose_all_in(raft::Term term, std::vector<Blob> commands, Function<void(raft::ProposeResult)> done) override {
    appender_.append_in(term, std::move(commands), std::move(done));
  }
  void propose_in(raft::Term term, Blob command, Function<void(raft::ProposeResult)> done) override {
    appender_.append_in(term, std::move(command), std::move(done));
  }
  void propose_checkpoint(raft::Term term, store::LeaseCheckpoint checkpoint) override {
    appender_.append_checkpoint(term, std::move(checkpoint));
  }
  void read_index(Function<void(Result<raft::Index>)> done) override;
  void change_members(MemberChange change, Function<void(Result<ChangeResult>)> done) override {
    changes_.change(std::move(change), std::move(done));
  }
  void transfer_leadership(MemberId to, Function<void(Result<>)> done) override {
    transfer_.transfer(to, std::move(done));
  }
  void leader_stats(Function<void(std::optional<StateStats::Leader>)> done) override;
  // See Node::clock_error().
  Duration clock_error() const;
  void clocks(Function<void(ClockReport)> done) override;
  void common_level(Function<void(CommonLevel)> done) override {
    done(levels_.common(driver_.raft().configuration(), loop_.now()));
  }
  void set_first_level(uint32_t level) override {
    peers_->set_levels({.limit = options_.levels.limit, .first = level});
  }
  void applied(raft::Index index, WallTime stamp) override;
  void confirm_progress() override { progress_.on_confirmed(); }
  void unless_directory_is_lost(Task task) override;
  void when_durable(raft::Index index, Task done) override { driver_.when_durable(index, std::move(done)); }
  void read_log(raft::Index from, raft::Index to, size_t max_bytes,
                Function<void(std::vector<raft::Entry>)> done) override {
    log_.read(from, to, max_bytes, std::move(done));
  }
  void compact(raft::Index index) override;
  void call(MemberId to, CallKind kind, peer::Priority priority, Blob payload, Duration timeout,
            Function<void(Result<Blob>)> done) override;
  void call_leader(CallKind kind, peer::Priority priority, Blob payload, Duration timeout,
                   Function<void(Result<Blob>)> done) override;

  // ---- Called by the SnapshotPort
  // Reports that a received snapshot is durable.
  void snapshot_received(MemberId from, raft::Term term, raft::SnapshotMeta meta);
  // A read of this member's log or snapshot has failed. Ignores errors that show no damage.
  void on_unreadable_file(const Error& error);

  // peer::Handler
  void on_message(raft::Envelope envelope) override;
  void on_call(MemberId from, peer::Call call, peer::Responder respond) override;
  void on_unreachable(MemberId to) override;
  void on_removed() override;
  std::unique_ptr<peer::SnapshotSink> on_snapshot(MemberId from, raft::Term term, raft::SnapshotMeta meta,
                                                  uint64_t size) override;

 private:
  // RaftHandler
  void on_raft_status(const raft::Status& before, const raft::Status& now) override;
  void on_output(raft::Output& output) override;
  void on_deadline() override;

  void on_durable(raft::Persist done);
  void on_configuration(const raft::Configuration& configuration);
  void update_peers();
  void check_removal();

  const ConsensusOptions options_;
  env::Loop& loop_;
  LogWriter& log_;
  peer::Peers* peers_ = nullptr;  // set after construction, because this object is the handler of the peers
  SnapshotPort& snapshots_;
  const Remote<StatePort> state_;
  Logger logger_;
  LastingWarning damage_{logger_, "files_damaged"};
  std::string last_damage_;  // the message, so that one place causes only one snapshot

  RaftDriver driver_;
  ClusterClock clock_;
  raft::Term invited_in_;  // the last term whose leader has asked this member to take over
  uint64_t unplanned_elections_ = 0;
  MemberLevels levels_{options_.raft.id, options_.levels.limit, options_.raft.election};
  uint32_t first_level_heard_ = 0;  // the highest that a member has reported
  LeaderStats leader_stats_;
  ProposalAppender appender_{driver_, clock_, leader_stats_};
  ProposalSender proposals_;
  MembershipServer membership_{options_.membership, driver_, *this};
  ChangeRequests changes_{driver_, *this, membership_};
  RecordPublisher publisher_{driver_, *this, membership_};
  LeadershipTransfer transfer_{driver_};
  FollowerWatch followers_{options_.raft.election};
  PaceWatch pace_;
  LeaderCalls leader_calls_;
  ProgressWatch progress_{
      {driver_, log_, leader_calls_, clock_, options_.leaves_when_slow, options_.on_progress, logger_}};
  Autopilot autopilot_{
      {driver_, followers_, membership_, transfer_, pace_, progress_, options_.leaves_when_slow, logger_}};
  WantedNames wanted_;
  Admissions admissions_{{driver_, followers_, membership_, *this, wanted_, logger_}};
  Pruning pruning_{{driver_, followers_, membership_, *this, wanted_, logger_}};
  std::optional<MemberFinder> finder_;  // from start() on
  std::optional<VoteGate> gate_;        // likewise
  std::optional<SeedWatch> seeds_;      // likewise

  bool peers_await_commit_ = false;  // the peers were given a configuration that is not committed yet
  Task when_removed_;
  Function<void(peer::Responder)> reporter_;
  Function<Blob(MemberId, std::string_view)> token_uses_;
};

}  // namespace witan::node
