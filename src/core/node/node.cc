#include "core/node/node.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "core/node/address_file.h"
#include "core/node/api/local_client.h"
#include "core/node/bootstrap.h"
#include "core/node/calls.h"
#include "core/node/consensus/consensus.h"
#include "core/node/consensus/log_writer.h"
#include "core/node/consensus/snapshot_transfer.h"
#include "core/node/data_directory.h"
#include "core/node/first_level.h"
#include "core/node/founding/start_check.h"
#include "core/node/identity.h"
#include "core/node/membership.h"
#include "core/node/naming_log.h"
#include "core/node/ports/remote.h"
#include "core/node/state/snapshots.h"
#include "core/node/state/state_machine.h"
#include "foundation/base/check.h"
#include "foundation/base/lasting_warning.h"
#include "foundation/base/planted.h"

namespace witan::node {
namespace {

// Bug::AppliedIndexApartFromEffects: treats committed entries as applied.
void believe_commit(raft::Initial& initial, raft::SnapshotMeta& applied) {
  for (const raft::Entry& entry : initial.entries) {
    if (entry.index > initial.hard_state.commit) break;
    if (entry.kind == raft::EntryKind::Membership) {
      applied.configuration = raft::decode_configuration(entry.data.view()).value();
    }
    applied.index = initial.applied = entry.index;
    applied.term = entry.term;
  }
}

}  // namespace

std::unique_ptr<Preparation> Node::prepare(const Options& options, const Environment& environment,
                                           Function<void(Result<>)> done) {
  const auto reply = [&environment, &done](Result<> result) {
    environment.loop.post([done = std::move(done), result = std::move(result)]() mutable { done(std::move(result)); });
    return nullptr;
  };
  auto lock = lock_directory(options, environment.disk);
  if (!lock) return reply(std::unexpected(lock.error()));
  if (auto checked = check_unfinished_change(environment.disk, options.data_dir); !checked) {
    return reply(std::move(checked));
  }
  const auto present = read_identity(environment.disk, options.data_dir);
  if (!present) return reply(std::unexpected(present.error()));
  if (*present) return reply({});
  Rng rng = Rng(environment.seed).fork("uuid");
  const std::string uuid = make_uuid(rng);
  const DiskContext context{.disk = environment.disk, .log = environment.log, .seed = environment.seed};
  const auto initialize = [options, context](const Result<Identity>& identity) -> Result<> {
    if (!identity) return std::unexpected(identity.error());
    return initialize_directory(options, context, *identity);
  };
  if (!options.join_existing) return reply(initialize(make_initial_identity(options, uuid)));
  return join_cluster(options, environment, uuid,
                      [initialize, lock = std::move(*lock), done = std::move(done)](Result<Identity> identity) mutable {
                        Result<> result = initialize(identity);
                        lock.reset();
                        done(std::move(result));
                      });
}

// ---- Putting the parts together -----------------------------------------------------------------

struct Node::Core {
  Options options;
  Environment environment;
  Logger logger;
  LastingWarning closed_port{logger, "port_closed"};
  NamingLog consensus_log{environment.log};
  NamingLog state_log{environment.log};
  std::unique_ptr<env::DirectoryLock> lock;
  Identity identity;
  std::unique_ptr<LogWriter> log;
  std::unique_ptr<RemoteWorker> file_worker;
  std::unique_ptr<Snapshots> snapshots;
  std::optional<ReplayCheck> replay_check;
  std::unique_ptr<StateMachine> state;
  std::unique_ptr<SnapshotTransfer> transfer;
  std::unique_ptr<Consensus> consensus;
  std::optional<Remote<ConsensusPort>> to_consensus;
  std::unique_ptr<peer::Peers> peers;
  const uint64_t incarnation = Rng(environment.seed).fork("process").next() | 1;  // never 0, as peer::Hello demands
  bool has_run = false;
  bool is_below_min_level = false;  // of the data at the start
  std::optional<founding::StartCheck> start_check;
  bool is_published = false;  // the membership has this member's present address
  Task displaced;
  std::vector<ClientAddress> clients;  // made so far
  Function<void(const MemberProgress&)> progress_listener;
  Task ready;
  Function<void(Error)> removed;

  Core(Options o, Environment w) : options(std::move(o)), environment(w), logger(w.log, "node") {}
  Result<> recover();
  void on_removed();
  void on_original(const env::Address& original);
  void on_successor(const founding::ServerReport& successor);
  void on_broken(const Error& error);
  void on_progress(const MemberProgress& progress);
  void displace();
  void make_peers(Rng rng);
  void expect_replay(const AppliedState& applied, raft::Initial& initial);
  Result<raft::Initial> open_log(const raft::SnapshotMeta& snapshot);
  void make_snapshots(std::shared_ptr<wal::SnapshotFiles> files, uint64_t newest_bytes);
  void assemble(raft::Initial initial, std::unique_ptr<store::Store> store, raft::SnapshotMeta applied);
  StateMachineOptions state_options() const;
  ConsensusOptions consensus_options();
  MemberRecord own_record() const;
  std::vector<peer::PeerRecord> known_peers() const;
};

Result<std::unique_ptr<Node>> Node::open(Options options, Environment environment) {
  auto core = std::make_unique<Core>(std::move(options), environment);
  core->lock = TRY(lock_directory(core->options, environment.disk));
  auto identity = TRY(read_identity(environment.disk, core->options.data_dir));
  CHECK(identity.has_value(), "open() before prepare()");
  core->identity = std::move(*identity);
  TRY(check_owner(core->identity, core->options.data_dir, core->options.name, core->options.token));
  TRY(core->recover());
  return std::unique_ptr<Node>(new Node(std::move(core)));
}

Result<> Node::Core::recover() {
  const std::shared_ptr<wal::SnapshotFiles> files =
      TRY(wal::SnapshotFiles::open(environment.disk, snapshot_directory(options), logger.named("snapshot")));
  raft::SnapshotMeta meta;
  uint64_t bytes = 0;
  auto store = std::make_unique<store::Store>();
  if (auto newest = TRY(load_newest(*files))) {
    meta = std::move(newest->meta);
    bytes = newest->bytes;
    store = std::move(newest->store);
  }
  make_snapshots(files, bytes);
  auto initial = TRY(open_log(meta));
  has_run = initial.hard_state.term > raft::Term(1);
  const auto applied = read_applied_state(environment.disk, options.data_dir, identity.cluster_id);
  TRY(settle_first_level(
      store, {.snapshots = *files, .entries = initial.entries, .applied = applied, .written_at = options.written_at}));
  is_below_min_level = !reaches_level(*store, initial.entries, store::kMinFeatureLevel);
  replay_check.emplace(environment.disk, *file_worker, options.data_dir, identity.cluster_id, logger);
  if (applied) expect_replay(*applied, initial);
  if (planted(Bug::AppliedIndexApartFromEffects)) believe_commit(initial, meta);
  assemble(std::move(initial), std::move(store), std::move(meta));
  return {};
}

// The log may lack the entry: a snapshot has replaced it, or it was committed by the disks of other members.
//
// The log's own commit index is only that of its last write. An applied entry was committed too, so raft learns that
// here. A leader with another history then stops this member, instead of overwriting the last copy of a write (core
// M8).
void Node::Core::expect_replay(const AppliedState& applied, raft::Initial& initial) {
  if (applied.index <= initial.snapshot.index) return;
  const auto entry = std::ranges::find(initial.entries, applied.index, &raft::Entry::index);
  if (entry != initial.entries.end() && entry->term == applied.term) {
    initial.hard_state.commit = std::max(initial.hard_state.commit, applied.index);
    return replay_check->expect(applied);
  }
  logger.warn(
      "entry {} was applied before this start, but is not in the log: its write is lost unless another member has it",
      applied.index);
}

// Marks the directory, so that the next start fails with the reason.
void Node::Core::on_removed() {
  identity.removed = true;
  if (const auto written = write_identity(environment.disk, options.data_dir, identity); !written) {
    logger.error("the data directory cannot be marked as that of a removed member: {}", written.error().message);
  }
  // Posted behind the replies to clients, because the reply to the removal may be one of them.
  if (!removed) return;
  environment.state_loop.post(
      [told = on_loop(environment.loop, std::exchange(removed, {})),
       error = removed_error(identity, options.data_dir)]() mutable { told(std::move(error)); });
}

// A member that has served at its recorded address is never the copy, and only tries its connection again.
void Node::Core::on_original(const env::Address& original) {
  if (is_published && consensus->has_known_leader()) return;
  if (!start_check || identity.copy_mark != 0 || !start_check->is_copy_of(original.text())) return;
  if (const Result<> marked = start_check->mark_as_copy_of(original.text()); !marked)
    logger.error("the data directory cannot be marked as a copy: {}", marked.error().message);
  displace();
}

void Node::Core::on_successor(const founding::ServerReport& successor) {
  if (start_check) start_check->store_successor(successor);
  displace();
}

// Only the present leader knows what the member has acknowledged. Without a mark, the member would vote at its next
// start, and could elect a leader that lacks those entries.
void Node::Core::on_broken(const Error& error) {
  identity.broken = error.message;
  if (const Result<> written = write_identity(environment.disk, options.data_dir, identity); !written)
    logger.error("the data directory cannot be marked, so do not start this member again: {}", written.error().message);
}

// The API loops get the news directly, because the state's loop may be stuck. They get it first, so that they know the
// cause of the requests that the state then fails.
void Node::Core::on_progress(const MemberProgress& progress) {
  for (const ClientAddress& client : clients) {
    client.loop->post([self = client.self, progress] {
      std::vector<Delivery> news;
      news.emplace_back(progress);
      if (*self != nullptr) (*self)->receive(std::move(news));
    });
  }
  environment.state_loop.post([this, progress] { state->set_progress(progress); });
  if (progress_listener) progress_listener(progress);
}

void Node::Core::displace() {
  if (displaced) environment.loop.post(std::exchange(displaced, Task()));
}

void Node::Core::make_snapshots(std::shared_ptr<wal::SnapshotFiles> files, uint64_t newest_bytes) {
  file_worker = std::make_unique<RemoteWorker>(environment.state_loop, environment.loop, environment.file_worker);
  snapshots = std::make_unique<Snapshots>(files, *file_worker, newest_bytes, logger.named("snapshot"));
  transfer = std::make_unique<SnapshotTransfer>(std::move(files), environment.file_worker, logger.named("snapshot"));
}

Result<raft::Initial> Node::Core::open_log(const raft::SnapshotMeta& snapshot) {
  wal::LogOptions log_opts = log_options(options, environment.seed);
  log_opts.snapshot_index = snapshot.index;
  // prepare() created the log; a member that has lost its log has lost its vote (core M1b)
  log_opts.may_create = false;
  auto opened = TRY(wal::Log::open(environment.disk, log_directory(options), log_opts, logger.named("log")));
  std::vector<raft::Entry> entries = std::move(opened.entries);
  raft::HardState hard_state = opened.hard_state;
  if (snapshot.index > raft::Index(0)) {
    // A snapshot from the leader may be newer than the log, which is then cleared (core D3).
    const bool ends_at = entries.empty() && opened.log->last_index() == snapshot.index;
    if (!keep_entries_after(snapshot, entries) && !ends_at) {
      hard_state.commit = std::max(hard_state.commit, snapshot.index);
      hard_state.term = std::max(hard_state.term, snapshot.term);
      TRY(opened.log->append(
          wal::Batch{.hard_state = hard_state, .cut_from = {}, .entries = {}, .restart_after = snapshot.index}));
    }
  }
  logger.info("recovered term {}, {} entries after {}", hard_state.term, entries.size(), snapshot.index);
  log = std::make_unique<LogWriter>(std::move(opened.log), environment.loop, environment.log_worker);
  return raft::Initial{
      .hard_state = hard_state, .snapshot = snapshot, .entries = std::move(entries), .applied = snapshot.index};
}

StateMachineOptions Node::Core::state_options() const {
  StateMachineOptions out;
  out.self = identity.member;
  out.incarnation = Rng(environment.seed).fork("incarnation").next();
  out.request_timeout = seconds(5) + 2 * options.election;
  out.election = options.election;
  out.auto_compaction = options.auto_compaction;
  out.snapshot_entries = options.snapshot_entries;
  out.snapshot_bytes = options.snapshot_bytes;
  out.keep_entries = options.keep_entries;
  out.session_allowance = options.session_allowance;
  out.idle_scan = options.idle_scan;
  out.read_slice = options.read_slice;
  out.max_feature_level = options.max_feature_level;
  out.slow_request = options.slow_request;
  out.memory = options.client_memory;
  out.time = options.cluster_time;
  // The backlog shares its values with the history, so it needs memory of its own only after a compaction.
  out.max_backlog_bytes = std::min(out.max_backlog_bytes, options.client_memory.limit());
  out.observer = environment.observer;
  out.settings.history_bytes = options.history_bytes;
  out.settings.memory_quota_bytes = options.memory_quota > 0 ? options.memory_quota : -1;
  out.max_kept_quota = options.max_kept_quota;
  out.settings.enforce_znode_quotas = options.enforce_znode_quotas ? 1 : -1;
  out.settings.lease_keys_at_once = options.lease_keys_at_once;
  // etcd's minimum: one and a half election timeouts, in whole seconds.
  const auto election_ms = std::chrono::duration_cast<milliseconds>(options.election).count();
  out.settings.min_lease_ttl_ms = (election_ms * 3 / 2 + 999) / 1000 * 1000;
  return out;
}

// Requires the state machine.
ConsensusOptions Node::Core::consensus_options() {
  ConsensusOptions out;
  out.raft.id = identity.member;
  out.raft.heartbeat = options.heartbeat;
  out.raft.election = options.election;
  out.raft.max_append_bytes = options.max_append_bytes;
  out.raft.max_inflight_messages = options.max_inflight_messages;
  out.raft.max_tail_bytes = options.max_tail_bytes;
  out.membership.token = identity.token;
  out.membership.cluster_id = identity.cluster_id;
  out.known_peers = known_peers();
  out.membership.reachable = !options.peer_listen.host.empty();
  out.observer = environment.observer;
  out.newest_stamp = state->store().largest_stamp();
  out.levels = {.limit = options.max_feature_level, .first = state->store().first_level()};
  out.raft.campaigns_in_order = options.campaigns_in_order;
  out.leaves_when_slow = options.leaves_when_slow;
  out.processor_time = environment.processor_time;
  out.finder = {.own = {.self = {env::parse_address(options.peer_url).value_or(env::Address()).text(), options.name},
                        .cluster_id = identity.cluster_id,
                        .id = identity.member},
                .seeds = options.seeds,
                .names = environment.names,
                .invites = options.has_cluster_file,
                .yields = options.has_cluster_file,
                .ignored_successor = options.ignored_successor,
                .election = options.election};
  out.finder.own.lineage = complete_lineage(identity.lineage, !state->store().restore().skipped.spans.empty());
  out.on_successor = [this](const founding::ServerReport& successor) { on_successor(successor); };
  out.on_progress = [this](const MemberProgress& progress) { on_progress(progress); };
  out.on_broken = [this](const Error& error) { on_broken(error); };
  if (!identity.initial_configuration.empty()) out.finder.own.founders = first_members_of(identity);
  out.on_configuration = [this](const raft::Configuration& configuration) {
    std::vector<MemberInfo> members = list_members(configuration);
    if (members.empty()) members = decode_members(identity.known_members).value_or(MembersAnswer()).members;
    consensus_log.set_members(members);
    environment.state_loop.post([this, members] { state_log.set_members(members); });
  };
  return out;
}

void Node::Core::assemble(raft::Initial initial, std::unique_ptr<store::Store> store, raft::SnapshotMeta applied) {
  StateMachineOptions for_state = state_options();
  const bool marked = store->level_is_marked() || first_mark(initial.entries).has_value();
  for_state.first_level_is_certain = marked || options.written_at == store->first_level();
  state = std::make_unique<StateMachine>(std::move(for_state), std::move(store), std::move(applied),
                                         environment.state_loop, *snapshots, Logger(&state_log, "node"));
  const StateRemotes to_state{.state = {environment.loop, environment.state_loop, *state},
                              .outcomes = {environment.loop, environment.state_loop, state->outcomes()}};
  Rng rng(environment.seed);
  consensus = std::make_unique<Consensus>(consensus_options(), std::move(initial), environment.loop, *log, *transfer,
                                          to_state, rng.fork("raft"), Logger(&consensus_log, "node"));
  to_consensus.emplace(environment.state_loop, environment.loop, *consensus);
  make_peers(rng.fork("peer"));
  consensus->connect(*peers);
  state->connect(*to_consensus, *replay_check);
  transfer->connect(*consensus, *peers);
  if (options.slow_request > Duration(0)) {
    // A request waits for two writes as a rule, so shorter writes are not the cause of a slow request.
    log->on_slow(options.slow_request / 8, [this](Instant begun, Instant ended) {
      environment.state_loop.post([this, begun, ended] { state->times().on_slow_write(begun, ended); });
    });
  }
  if (environment.metrics == nullptr) return;
  environment.metrics->add(environment.loop, [this](env::MetricPage& page) {
    log->measure(page);
    consensus->measure(page);
    peers->measure(page);
  });
  environment.metrics->add(environment.state_loop,
                           [this](env::MetricPage& page) { state->measure(page, identity.cluster_id); });
}

void Node::Core::make_peers(Rng rng) {
  peer::Options peer_options;
  peer_options.has_cluster_file = options.has_cluster_file;
  peer_options.self.cluster_id = identity.cluster_id;
  peer_options.self.feature_level = store::kFeatureLevel;
  peer_options.self.min_peer_level = store::kMinFeatureLevel;
  peer_options.self.member = identity.member;
  peer_options.self.directory_uuid = identity.directory_uuid;
  if (auto address = env::parse_address(options.peer_url)) peer_options.self.reached_at = std::move(*address);
  peer_options.self.incarnation = incarnation;
  peer_options.move_timeout = std::min(options.election, peer_options.connect_timeout);
  peer_options.last_addresses = read_last_addresses(environment.disk, options.data_dir);
  peers = std::make_unique<peer::Peers>(std::move(peer_options), environment.loop, environment.network, rng, *consensus,
                                        Logger(&consensus_log, "peer"));
  peers->on_original([this](const env::Address& original) { on_original(original); });
  peers->on_move([this](const peer::LastAddresses& addresses) {
    auto write = [&disk = environment.disk, directory = options.data_dir, addresses, lines = logger] {
      const Result<> written = write_last_addresses(disk, directory, addresses);
      if (!written) lines.warn("the addresses of the other members are not stored: {}", written.error().message);
    };
    environment.file_worker.run(std::move(write), [] {});
  });
}

std::vector<peer::PeerRecord> Node::Core::known_peers() const {
  std::vector<peer::PeerRecord> out;
  const auto answer = decode_members(identity.known_members);
  if (!answer) return out;
  for (const MemberInfo& member : answer->members) {
    peer::PeerRecord peer{.id = member.id, .addresses = {}, .directory_uuid = {}};
    for (const std::string& url : member.peer_urls) {
      if (auto address = env::parse_address(url)) peer.addresses.push_back(std::move(*address));
    }
    out.push_back(std::move(peer));
  }
  return out;
}

MemberRecord Node::Core::own_record() const {
  return MemberRecord{.number = 0,
                      .directory_uuid = identity.directory_uuid,
                      .name = options.name,
                      .peer_urls = {options.peer_url},
                      .client_urls = options.client_urls,
                      .zookeeper = options.zookeeper,
                      .wishes = options.wishes,
                      .has_cluster_file = options.has_cluster_file};
}

Node::Node(std::unique_ptr<Core> core) : core_(std::move(core)) {}
Node::~Node() = default;

std::unique_ptr<Client> Node::make_client(env::Loop& loop) {
  auto client = std::make_unique<LocalClient>(static_cast<ClientId>(core_->clients.size()), loop,
                                              core_->environment.state_loop, *core_->state, core_->identity.cluster_id,
                                              core_->identity.member, core_->options.max_request_bytes);
  client->set_time(core_->options.cluster_time);
  core_->clients.push_back(client->address());
  core_->environment.state_loop.post(
      [state = core_->state.get(), address = client->address()]() mutable { state->add_client(std::move(address)); });
  return client;
}

void Node::on_report(Function<void(Function<void(Blob)>)> report) { core_->consensus->on_report(std::move(report)); }

void Node::ask_report(MemberId member, Duration timeout, Function<void(Result<Blob>)> done) {
  core_->consensus->call(member, CallKind::Report, peer::Priority::Bulk, Blob(""), timeout, std::move(done));
}

void Node::on_token_uses(Function<Blob(MemberId, std::string_view)> answer) {
  core_->consensus->on_token_uses(std::move(answer));
}

void Node::send_token_uses(MemberId member, Blob uses, Duration timeout, Function<void(Result<Blob>)> done) {
  core_->consensus->call(member, CallKind::TokenUses, peer::Priority::Bulk, std::move(uses), timeout, std::move(done));
}

Duration Node::clock_error() const { return core_->consensus->clock_error(); }

std::vector<MemberId> Node::other_members() const {
  std::vector<MemberId> others;
  for (const raft::Member& member : core_->consensus->configuration().members) {
    if (member.id != member_id()) others.push_back(member.id);
  }
  return others;
}

void Node::check_start(Function<void(const std::string&)> on_wait, Function<void(Result<>)> done) {
  Core& core = *core_;
  founding::StartCheck::Parts parts{core.options,     core.environment, core.consensus->finder_options(),
                                    *core.peers,      core.identity,    core.consensus->configuration(),
                                    core.incarnation, core.has_run,     core.is_below_min_level};
  core.start_check.emplace(std::move(parts), std::move(on_wait), std::move(done));
}

void Node::on_displaced(Task displaced) { core_->displaced = std::move(displaced); }

Result<> Node::start() {
  if (!core_->options.peer_listen.host.empty()) {
    const Result<> listening = core_->peers->listen(core_->options.peer_listen);
    if (!listening && !(core_->options.peer_port_optional && is_alone())) return listening.error();
    if (!listening) {
      core_->closed_port.raise("the peer port stays closed, so no agent or server can join: {}",
                               listening.error().message);
      core_->consensus->set_unreachable();
    }
  }
  core_->environment.state_loop.post([state = core_->state.get()] { state->start(); });
  core_->consensus->when_removed([core = core_.get()] { core->on_removed(); });
  core_->consensus->start();
  if (core_->options.directory_check > Duration::zero()) core_->log->watch_for_loss(core_->options.directory_check);
  core_->consensus->publish(core_->own_record(), [core = core_.get()] {
    core->is_published = true;
    if (!core->ready) return;
    core->environment.state_loop.post(
        [core, ready = on_loop(core->environment.loop, std::exchange(core->ready, Task()))]() mutable {
          core->state->on_ready(std::move(ready));
        });
  });
  return {};
}

void Node::on_ready(Task ready) { core_->ready = std::move(ready); }
void Node::on_progress(Function<void(const MemberProgress&)> listener) {
  core_->progress_listener = std::move(listener);
}
void Node::on_fatal(Function<void(Error)> fatal) {
  core_->environment.state_loop.post(
      [state = core_->state.get(), fatal = on_loop(core_->environment.loop, std::move(fatal))]() mutable {
        state->on_fatal(std::move(fatal));
      });
}

void Node::on_removed(Function<void(Error)> removed) { core_->removed = std::move(removed); }

void Node::set_wanted(std::set<std::string> names) { core_->consensus->set_wanted(std::move(names)); }

void Node::stop(Task done) {
  core_->consensus->retire(core_->options.election * 2, [core = core_.get(), done = std::move(done)]() mutable {
    core->transfer->stop();
    Task drain = [core, done = std::move(done)]() mutable { core->log->drain(std::move(done)); };
    core->environment.state_loop.post([core, drain = on_loop(core->environment.loop, std::move(drain))]() mutable {
      core->state->stop(std::move(drain));
    });
  });
}

size_t Node::pending() const { return core_->state->pending(); }
uint64_t Node::cluster_id() const { return core_->identity.cluster_id; }
MemberId Node::member_id() const { return core_->identity.member; }
bool Node::is_alone() const { return core_->consensus->member_count() == 1; }
bool Node::was_always_alone() const { return is_alone() && !core_->consensus->has_removed_members(); }

}  // namespace witan::node
