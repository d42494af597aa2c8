// StateMachine: the half of a member that contains the replicated state; the other half is Consensus (core P4). Applies
// committed entries to the store, proposes the commands of clients and delivers their outcomes, and answers reads. Its
// parts do the rest. Runs on one loop.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include <absl/container/flat_hash_map.h>

#include "base/log.h"
#include "env/loop.h"
#include "env/metrics.h"
#include "env/once_per_turn.h"
#include "node/client_snapshots.h"
#include "node/digest_checker.h"
#include "node/lease_ends.h"
#include "node/lessor.h"
#include "node/level_raiser.h"
#include "node/local_client.h"
#include "node/long_work.h"
#include "node/observer.h"
#include "node/pending_proposals.h"
#include "node/proposal.h"
#include "node/read_executor.h"
#include "node/read_queue.h"
#include "node/remote.h"
#include "node/replay_check.h"
#include "node/snapshot_trigger.h"
#include "node/snapshots.h"
#include "node/state_counters.h"
#include "node/state_rebuild.h"
#include "node/subscribers.h"
#include "node/upkeep.h"
#include "store/feature_level.h"
#include "store/store.h"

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
  size_t read_slice = 4096;          // keys that a read examines in one slice, which takes less than a millisecond
  uint32_t max_feature_level = store::kFeatureLevel;
  bool first_level_is_certain = false;  // by a mark or by the operator, so the reports of other members do not count
  Observer* observer = nullptr;
};

class Consensus;

class StateMachine final : public ProposalOutcomes {
 public:
  StateMachine(StateMachineOptions options, std::unique_ptr<store::Store> store, raft::SnapshotMeta applied,
               env::Loop& loop, Snapshots& snapshots, Logger logger);
  ~StateMachine() override;
  void connect(const Remote<Consensus>& consensus, ReplayCheck& replay_check);
  // Starts the periodic work. Call it on the state's loop, after connect() and before any entry is applied.
  void start() { tick(); }
  // Runs `ready` once, when this member can serve: a leader is known and the state has caught up with it.
  void on_ready(Task ready);
  void on_fatal(Function<void(Error)> fatal) { fatal_ = std::move(fatal); }
  // Notifies the clients, and fails waiting requests as Stopping. New requests are refused. Calls `done` after the
  // state's digest is recorded for the next start.
  void stop(Task done);

  // ---- Called by clients, on the state's loop
  // Clients are added in the order of their ids, each before its first submit().
  void add_client(ClientAddress client) { subscribers_.add(std::move(client)); }
  // Starts the delivery of changes to a client.
  void attach(ClientId client);
  void submit(ClientId client, std::vector<Submission> submissions);

  store::Store& store() { return *store_; }
  const Remote<Consensus>& consensus() const { return *consensus_; }
  Subscribers& subscribers() { return subscribers_; }
  ReadQueue& reads() { return reads_; }
  Lessor& leases() { return leases_; }
  LongWork& long_work() { return long_work_; }
  ClientSnapshots& client_snapshots() { return client_snapshots_; }

  const raft::Status& raft_status() const { return raft_status_; }
  // The members that clients see: the last applied configuration that is not a joint one.
  const raft::Configuration& settled_members() const { return members_; }
  // The newest configuration in this member's log, which may still be rolled back.
  const raft::Configuration& configuration() const { return configuration_; }
  // The members for a linearizable read: all changes that were answered, and none that waits for a quorum (core M5c).
  const raft::Configuration& certain_members() const;
  raft::Index applied_index() const { return applied_; }
  // The number of client requests without an answer.
  size_t pending() const;
  Status status() const;
  // Without the list of sessions and the data that only consensus has.
  StateStats state_stats() const;
  // Adds the state machine's metrics, which measure.cc defines.
  void measure(env::MetricPage& page) const;

  // ---- Called by consensus, through a Remote<StateMachine>
  // Committed entries to apply, in order, each once.
  void committed(std::vector<raft::Entry> entries);
  // Replaces the state by a received snapshot. The entries after the snapshot follow.
  void install(raft::SnapshotMeta meta);

  // ProposalOutcomes
  void appended(std::vector<uint64_t> requests, raft::Accepted where) override;
  void refused(std::vector<Proposal> proposals, Error why) override;
  void unanswered(std::vector<Proposal> proposals, raft::Term term) override;
  void log_ends(raft::Term term, raft::Index last) override;
  void out_of_order(std::vector<uint64_t> requests) override;

  void on_raft_status(const raft::Status& raft_status);
  // `configuration` was appended to the log. It is committed when its entry is applied.
  void on_configuration(const raft::Configuration& configuration);
  // Another member applies the entries before the first mark at `level` (core C5b).
  void on_first_level(uint32_t level);
  // A call of another member that the state machine answers.
  void on_call(MemberId from, peer::Call call, peer::Responder respond);
  // The member cannot continue, for example after a disk error. The process must end with this message.
  void fatal(Error error);

 private:
  // Applying entries.
  void apply_some();
  void apply(const raft::Entry& entry);
  store::ChangeBatchPtr apply_command(const raft::Entry& entry);
  void update_leases(const store::Command& command, const store::Reply& reply, raft::Term term);
  void free_compacted();
  void on_mark(uint32_t level_before);
  void check_replay(const store::Digest& digest);

  // Proposals and their outcomes.
  void propose(ClientId client, ProposalRequest request);
  void send_held();
  void end_earlier_terms();
  void resolve(uint64_t request, Outcome outcome);
  void resolve_applied(uint64_t request, const store::Body& body, Done done);
  void resolve_replaced(const std::vector<uint64_t>& requests);
  void expire(Instant now);
  // Refuses further commands of the session up to this generation.
  void break_session(store::LeaseId session, uint64_t generation);
  void break_sessions();

  // Executes the read, after the proposal that it follows and after the confirmation that it needs.
  void serve(ClientId client, ReadRequest request);

  // Snapshots, and the replacement of the state: state_machine_snapshots.cc.
  void maybe_snapshot();
  void write_snapshot(const raft::SnapshotMeta& meta);
  void rebuild();
  void replace_state(std::unique_ptr<store::Store> store, raft::SnapshotMeta meta);
  // True while the state is about to be replaced. No entries are applied meanwhile.
  bool replacing() const { return installing_.has_value() || rebuild_.running(); }

  // The leader, the members, and what clients learn of them.
  void begin_leading();
  void check_ready();
  void report_ready();
  View view() const;
  void announce_view();
  void announce_members();
  void announce_session(const SessionNews& news);
  void announce_sessions_since(const store::Store& before);
  void update_member_number();

  // Periodic work, and what the parts need from consensus.
  void tick();
  void check_limits();
  ProposeAsLeader leader_proposer();
  Upkeep::Actions upkeep_actions();
  DigestChecker::Actions digest_actions();
  StateRebuild::Sources rebuild_sources();

  const StateMachineOptions options_;
  env::Loop& loop_;
  Snapshots& snapshots_;
  Logger logger_;
  const Remote<Consensus>* consensus_ = nullptr;
  ReplayCheck* replay_check_ = nullptr;
  std::unique_ptr<store::Store> store_;

  raft::Index applied_;
  raft::Term applied_term_;
  raft::TermSpans applied_terms_;
  raft::Configuration applied_configuration_;  // of the state at applied_
  raft::Configuration members_;  // applied_configuration_; while that is joint, the configuration before it, if known
  store::Revision members_since_{0};   // see View
  raft::Configuration configuration_;  // the newest in the log
  raft::Status raft_status_;
  uint32_t member_number_ = 0;  // 0: not a member yet (core M1a)

  std::deque<raft::Entry> inbox_;  // committed entries that are not applied yet
  env::OncePerTurn apply_later_{loop_, [this] { apply_some(); }};
  std::optional<raft::SnapshotMeta> installing_;
  StateRebuild rebuild_;
  bool rebuilt_ = false;  // the state was rebuilt once: if it differs again, the data on disk is wrong
  bool stopped_ = false;
  bool halted_ = false;  // an entry was not applied as it must be, so the state is neither continued nor stored

  std::vector<Proposal> proposals_;  // of this turn
  uint64_t order_epoch_ = 1;         // see Proposal::order_epoch
  // Sessions of which a command may be lost, with the highest generation whose commands are refused. The next
  // attachment or the end of the session removes its entry.
  absl::flat_hash_map<store::LeaseId, uint64_t> broken_sessions_;
  PendingProposals pending_;

  Subscribers subscribers_;
  LongWork long_work_;
  ClientSnapshots client_snapshots_;
  ReadQueue reads_;
  ReadExecutor read_executor_{loop_, options_.read_slice, subscribers_, long_work_, raft_status_};
  Lessor leases_;
  LeaseEnds lease_ends_;
  DigestChecker digest_checker_;
  Upkeep upkeep_;
  LevelRaiser level_raiser_{options_.max_feature_level, logger_};
  SnapshotTrigger snapshot_trigger_;
  bool compacting_ = false;  // the data that compactions have hidden is being freed

  env::TimerId tick_timer_ = 0;
  Instant next_comparison_;  // of the members' digests
  StateCounters counters_;
  Task ready_;
  bool caught_up_ = false;  // with a leader, at least once
  Function<void(Error)> fatal_;
};

}  // namespace witan::node
