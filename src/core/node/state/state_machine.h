// StateMachine: the half of a member that contains the replicated state; the other half is Consensus (core P4). Applies
// committed entries to the store, and passes the requests of clients to its parts. Runs on the state's loop.
//
// The parts on the path of a request, each with its own header:
//   WriteAdmission the rights, the cost and the memory of a command
//   Proposer       a command, from its arrival to its outcome
//   ReadQueue      waits until a linearizable read may run
//   ReadExecutor   reads the store
//   ClientQueries  all other requests
//   Subscribers    sends changes and replies to the API loops
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "core/node/observer.h"
#include "core/node/ports/client_port.h"
#include "core/node/ports/consensus_port.h"
#include "core/node/ports/proposal.h"
#include "core/node/ports/remote.h"
#include "core/node/ports/state_port.h"
#include "core/node/state/access_trial.h"
#include "core/node/state/backup_age.h"
#include "core/node/state/client_queries.h"
#include "core/node/state/client_snapshots.h"
#include "core/node/state/digest_checker.h"
#include "core/node/state/known_members.h"
#include "core/node/state/lease_ends.h"
#include "core/node/state/lessor.h"
#include "core/node/state/level_raiser.h"
#include "core/node/state/log_reader.h"
#include "core/node/state/long_work.h"
#include "core/node/state/proposer.h"
#include "core/node/state/read_executor.h"
#include "core/node/state/read_queue.h"
#include "core/node/state/replay_check.h"
#include "core/node/state/request_times.h"
#include "core/node/state/restore_steps.h"
#include "core/node/state/snapshot_trigger.h"
#include "core/node/state/snapshots.h"
#include "core/node/state/state_counters.h"
#include "core/node/state/state_rebuild.h"
#include "core/node/state/subscribers.h"
#include "core/node/state/upkeep.h"
#include "core/node/state/write_admission.h"
#include "core/store/feature_level.h"
#include "core/store/stamp_lead.h"
#include "core/store/store.h"
#include "foundation/base/log.h"
#include "foundation/env/cluster_time.h"
#include "foundation/env/loop.h"
#include "foundation/env/metrics.h"
#include "foundation/env/once_per_turn.h"

namespace witan::node {

struct StateMachineOptions {
  MemberId self;
  uint64_t incarnation = 0;               // of this process; new at every start
  Duration request_timeout = seconds(7);  // etcd: 5 s and two election timeouts
  Duration election = milliseconds(1000);
  size_t max_pending = 100'000;                 // waiting proposals; more are refused
  size_t max_backlog_bytes = size_t{64} << 20;  // per API loop, of change batches (core F4)
  Duration auto_compaction = seconds(3600);     // age at which history is compacted; zero: only its size counts
  // Settings that this member proposes for the cluster when it becomes leader (core C3).
  store::SettingsChange settings;
  uint64_t snapshot_entries = 1'000'000;  // see SnapshotTrigger
  uint64_t snapshot_bytes = 0;
  uint64_t keep_entries = 5'000;  // kept in the log before a snapshot, for members that are slightly behind
  // Added to session timeouts, because members report renewals late (core L6).
  Duration session_allowance = milliseconds(1000);
  Duration idle_scan = seconds(60);  // interval of the search for idle containers and TTL znodes
  size_t read_slice = 4096;          // keys that a read examines in its first slice, in less than a millisecond
  uint32_t max_feature_level = store::kFeatureLevel;
  int64_t max_kept_quota = 0;           // as in UpkeepOptions
  bool first_level_is_certain = false;  // by a mark or by the operator, so the reports of other members do not count
  Duration slow_request{};              // see RequestTimes
  Observer* observer = nullptr;
  env::MemoryBudget memory;
  env::ClusterTime time{};
};

class StateMachine final : public StatePort, public RequestPort {
 public:
  StateMachine(StateMachineOptions options, std::unique_ptr<store::Store> store, raft::SnapshotMeta applied,
               env::Loop& loop, Snapshots& snapshots, Logger logger);
  ~StateMachine() override;
  void connect(const Remote<ConsensusPort>& consensus, ReplayCheck& replay_check);
  // Starts the periodic work. Call it on the state's loop, after connect() and before any entry is applied.
  void start() { tick(); }
  // Runs `ready` once, when this member can serve: a leader is known and the state has caught up with it.
  void on_ready(Task ready);
  void on_fatal(Function<void(Error)> fatal) { fatal_ = std::move(fatal); }
  void set_progress(const MemberProgress& progress);
  // Notifies the clients, and fails waiting requests as Stopping. New requests are refused. Calls `done` after the
  // state's digest is recorded for the next start.
  void stop(Task done);

  // Clients are added in the order of their ids, each before its first submit().
  void add_client(ClientAddress client) { subscribers_.add(std::move(client)); }
  ProposalOutcomes& outcomes() { return proposer_; }
  // The number of client requests without an answer.
  size_t pending() const;
  // Adds the state machine's metrics, which measure.cc defines.
  void measure(env::MetricPage& page, uint64_t cluster_id) const;

  // RequestPort
  void submit(ClientId client, Instant sent, std::vector<Submission> submissions) override;

  // StatePort
  void committed(std::vector<raft::Entry> entries) override;
  void install(raft::SnapshotMeta meta) override;
  void on_raft_status(const raft::Status& raft_status) override;
  void on_configuration(const raft::Configuration& configuration) override;
  void snapshot_soon() override;
  void on_first_level(uint32_t level) override;
  void on_call(MemberId from, peer::Call call, peer::Responder respond) override;
  void fatal(Error error) override;

  // ---- For ClientQueries
  store::Store& store() { return *store_; }
  const Remote<ConsensusPort>& consensus() const { return *consensus_; }
  Subscribers& subscribers() { return subscribers_; }
  ReadQueue& reads() { return reads_; }
  RequestTimes& times() { return times_; }
  const store::StampLead& stamp_lead() const { return stamp_lead_; }
  const Arrival& arrival() const { return arrival_; }
  Lessor& leases() { return leases_; }
  AccessTrial& trial() { return trial_; }
  LongWork& long_work() { return long_work_; }
  ClientSnapshots& client_snapshots() { return client_snapshots_; }
  LogReader& log_reader() { return log_reader_; }
  const raft::Status& raft_status() const { return raft_status_; }
  const KnownMembers& members() const { return members_; }
  View view() const {
    View view = members_.view(raft_status_);
    view.leader_since = proposer_.leader_since();
    view.feature_level = store_->level();
    view.holds_writes = store_->restore().plan.holds_writes();
    view.skipped = store_->restore().skipped;
    view.restored = store_->restore().restored;
    return view;
  }
  Status status() const;

 private:
  // Applying entries.
  void apply_some();
  void apply(const raft::Entry& entry);
  store::ChangeBatchPtr apply_command(const raft::Entry& entry);
  void update_leases(const store::Command& command, const store::Reply& reply, raft::Term term);
  void free_compacted();
  void on_mark(uint32_t level_before);
  // `before` is the revision before the step.
  void on_restore_step(const store::RestoreStep& step, store::Revision before);
  void check_replay(const store::Digest& digest);
  void wake_consensus();

  // Executes the read, after the confirmation that it needs.
  void serve(ClientId client, ReadRequest request);

  // Snapshots, and the replacement of the state: state_machine_snapshots.cc.
  void maybe_snapshot();
  void write_snapshot(const raft::SnapshotMeta& meta, uint64_t kept);  // then cuts the log, except for `kept` entries
  void rebuild();
  void replace_state(std::unique_ptr<store::Store> store, raft::SnapshotMeta meta);
  // True while the state is about to be replaced. No entries are applied meanwhile.
  bool replacing() const { return installing_.has_value() || rebuild_.running(); }

  // The leader, the members, and what clients learn of them.
  void begin_leading();
  void check_ready();
  // True while a write could get a revision that an earlier attempt at this restore has issued.
  bool awaits_jump() const { return store_->restore().plan.owes_jump(); }
  void report_ready();
  void warn_of_low_level();
  void announce_view() { subscribers_.deliver_to_all(view()); }
  void announce_session(const SessionNews& news);
  void announce_sessions_since(const store::Store& before);

  // Periodic work, and what the parts need from consensus.
  void tick();
  // Fails the requests whose time is up. It is up earlier while the member makes no progress (core G4).
  void expire_requests();
  void check_limits();
  BackupAge::Readings backup_readings() const;
  ProposeAsLeader leader_proposer();
  Upkeep::Actions upkeep_actions();
  DigestChecker::Actions digest_actions();
  StateRebuild::Sources rebuild_sources();

  const StateMachineOptions options_;
  env::Loop& loop_;
  Snapshots& snapshots_;
  Logger logger_;
  const Remote<ConsensusPort>* consensus_ = nullptr;
  ReplayCheck* replay_check_ = nullptr;
  std::unique_ptr<store::Store> store_;

  raft::Index applied_;
  raft::Term applied_term_;
  raft::TermSpans applied_terms_;
  KnownMembers members_;
  raft::Status raft_status_;
  MemberProgress progress_;
  bool members_applied_ = false;   // a configuration was applied that consensus has not been told of
  bool consensus_asleep_ = false;  // the last applied index was posted quietly

  std::deque<raft::Entry> inbox_;  // committed entries that are not applied yet
  Instant applying_since_;         // the start of the last apply_some()
  env::OncePerTurn apply_later_{loop_, [this] { apply_some(); }};
  std::optional<raft::SnapshotMeta> installing_;
  StateRebuild rebuild_;
  bool rebuilt_ = false;  // the state was rebuilt once: if it differs again, the data on disk is wrong
  bool stopped_ = false;
  bool halted_ = false;  // an entry was not applied as it must be, so the state is neither continued nor stored

  RequestTimes times_{loop_, options_.slow_request, logger_};
  Arrival arrival_;  // of the requests that submit() handles
  Subscribers subscribers_;
  LongWork long_work_;
  ClientSnapshots client_snapshots_;
  LogReader log_reader_{loop_};
  ReadQueue reads_;
  ReadExecutor read_executor_{
      loop_, options_.read_slice, {subscribers_, long_work_, raft_status_, times_, options_.memory, options_.time}};
  Lessor leases_;
  LeaseEnds lease_ends_;
  Proposer proposer_;
  WriteAdmission admission_{{loop_, store_, raft_status_, subscribers_, reads_, long_work_, proposer_, options_.time}};
  env::HotList users_;
  AccessTrial trial_{loop_, store_, logger_};
  ClientQueries queries_{*this};
  DigestChecker digest_checker_;
  Upkeep upkeep_;
  LevelRaiser level_raiser_{options_.max_feature_level, logger_};
  raft::Term low_level_warned_in_;
  RestoreSteps restore_steps_{loop_, leader_proposer(), logger_};
  SnapshotTrigger snapshot_trigger_;
  bool compacting_ = false;  // the data that compactions have hidden is being freed

  env::TimerId tick_timer_ = 0;
  Instant next_comparison_;  // of the members' digests
  StateCounters counters_;
  BackupAge backup_age_;
  store::StampLead stamp_lead_;  // since the start of the process
  Task ready_;
  bool caught_up_ = false;  // with a leader, at least once
  Function<void(Error)> fatal_;
};

}  // namespace witan::node
