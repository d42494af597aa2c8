#include "core/node/state/state_machine.h"

#include <algorithm>
#include <utility>

#include "foundation/base/check.h"

namespace witan::node {
namespace {

// Limits for one turn of the loop, so that timers and other tasks run in between (core P4).
constexpr size_t kEntriesPerTurn = 256;
constexpr size_t kBytesPerTurn = size_t{4} << 20;

}  // namespace

StateMachine::StateMachine(StateMachineOptions options, std::unique_ptr<store::Store> store, raft::SnapshotMeta applied,
                           env::Loop& loop, Snapshots& snapshots, Logger logger)
    : options_(std::move(options)), loop_(loop), snapshots_(snapshots), logger_(logger), store_(std::move(store)),
      applied_(applied.index), applied_term_(applied.term), applied_terms_(raft::TermSpans::of(applied)),
      members_(options_.self, applied.configuration, store_->revision()), rebuild_(rebuild_sources()),
      subscribers_(loop, options_.max_backlog_bytes), long_work_(loop, subscribers_, options_.memory),
      client_snapshots_(loop, long_work_, subscribers_, logger),
      reads_(loop, options_.request_timeout, milliseconds(20)),
      leases_(loop, options_.election, options_.session_allowance, reads_, logger.named("lease")),
      lease_ends_(loop, options_.request_timeout, subscribers_, leader_proposer()),
      proposer_({.self = options_.self,
                 .incarnation = options_.incarnation,
                 .timeout = options_.request_timeout,
                 .max_pending = options_.max_pending,
                 .memory = options_.memory},
                {loop, store_, subscribers_, lease_ends_, times_,
                 [this](ClientId client, ReadRequest read) { serve(client, std::move(read)); }},
                applied.index, applied.term),
      digest_checker_(options_.self, options_.election, digest_actions(), logger.named("audit")),
      upkeep_({.self = options_.self,
               .auto_compaction = options_.auto_compaction,
               .idle_scan = options_.idle_scan,
               .settings = options_.settings,
               .max_kept_quota = options_.max_kept_quota},
              loop, upkeep_actions(), logger),
      snapshot_trigger_(options_.snapshot_entries, options_.snapshot_bytes, options_.keep_entries) {
  snapshot_trigger_.reset(used_bytes(store_->usage()));
  reads_.applied(applied_);
  if (options_.observer != nullptr) options_.observer->replaced(applied_, *store_);
}

StateMachine::~StateMachine() { loop_.cancel(tick_timer_); }

void StateMachine::connect(const Remote<ConsensusPort>& consensus, ReplayCheck& replay_check) {
  consensus_ = &consensus;
  replay_check_ = &replay_check;
  level_raiser_.connect(consensus, [this]() -> const store::Store& { return *store_; });
  proposer_.connect(consensus);
  reads_.connect(consensus);
  log_reader_.connect(consensus);
  leases_.connect(consensus, [this](store::LeaseId id) {
    const auto lease = store_->lease(id);
    return lease ? std::min(lease->keys, static_cast<size_t>(store_->settings().lease_keys_at_once)) : 0;
  });
  digest_checker_.connect(consensus);
}

// ---- Applying -----------------------------------------------------------------------------------

void StateMachine::committed(std::vector<raft::Entry> entries) {
  // A received snapshot may be newer than the requested one. Entries that it contains are delivered again, and skipped
  // here.
  const auto fresh = std::ranges::find_if(entries, [&](const raft::Entry& entry) { return entry.index > applied_; });
  inbox_.insert(inbox_.end(), std::make_move_iterator(fresh), std::make_move_iterator(entries.end()));
  if (!inbox_.empty()) times_.on_committed(inbox_.back().index, applied_);
  if (!apply_later_.scheduled()) apply_some();
}

void StateMachine::apply_some() {
  if (replacing() || halted_) return;
  applying_since_ = loop_.now();
  const raft::Index before = applied_;
  size_t bytes = 0;
  for (size_t n = 0; n < kEntriesPerTurn && bytes < kBytesPerTurn && !inbox_.empty(); ++n) {
    const raft::Entry entry = std::move(inbox_.front());
    inbox_.pop_front();
    bytes += entry.data.size();
    apply(entry);
    if (halted_) return;
  }
  subscribers_.flush();
  if (applied_ > before) counters_.add_apply(loop_.now() - applying_since_);
  // Consensus needs the index at once only to answer a change of the members. Otherwise tick() wakes consensus.
  consensus_->post_quietly(&ConsensusPort::applied, applied_, store_->largest_stamp());
  consensus_asleep_ = true;
  if (std::exchange(members_applied_, false)) wake_consensus();
  check_limits();
  if (!inbox_.empty()) apply_later_.schedule();
}

void StateMachine::wake_consensus() {
  if (std::exchange(consensus_asleep_, false)) consensus_->wake();
}

// Core F1: delivers the changes of the entry, then its reply, then runs the reads that waited for the entry.
void StateMachine::apply(const raft::Entry& entry) {
  CHECK(entry.index == applied_ + 1, "entry {} after {}", entry.index, applied_);
  applied_ = entry.index;
  applied_term_ = entry.term;
  applied_terms_.add(entry);
  snapshot_trigger_.applied(entry.data.size());
  store::ChangeBatchPtr changes;
  if (entry.kind == raft::EntryKind::Command) {
    changes = apply_command(entry);
  } else {
    store_->advance(entry.index.value);
    if (entry.kind == raft::EntryKind::Membership) {
      auto configuration = raft::decode_configuration(entry.data.view());
      CHECK(configuration.has_value(), "entry {}: {}", entry.index, configuration.error().message);
      members_applied_ = true;
      if (members_.on_applied(std::move(*configuration), store_->revision())) announce_view();
    }
  }
  const store::Digest digest = store_->digest();
  check_replay(digest);
  if (halted_) return;
  digest_checker_.applied(entry.index, digest);
  if (options_.observer != nullptr) options_.observer->applied(entry, *store_, changes);
  proposer_.applied(entry.index, entry.term);
  reads_.applied(entry.index);
}

void StateMachine::check_replay(const store::Digest& digest) {
  if (auto checked = replay_check_->applied(applied_, digest); !checked) {
    halted_ = true;
    fatal(std::move(checked.error()));
  }
}

store::ChangeBatchPtr StateMachine::apply_command(const raft::Entry& entry) {
  const auto command = store::decode(entry.data.view());
  if (!command) {
    halted_ = true;
    const std::string what = command.error().message;
    fatal(Error{command.error().code, fmt::format("entry {} of the log cannot be applied: {}", entry.index, what)});
    return nullptr;
  }
  const bool mine = proposer_.waits_for(command->header.origin);
  const MemberId origin = command->header.origin.member;
  if (origin != kNoMember && origin != options_.self) proposer_.turns().note_sender(applying_since_, "other members");
  const uint32_t level = store_->level();
  const store::Revision revision = store_->revision();
  const bool slices = mine && proposer_.allows_late_reply(command->header.origin);
  store::Applied applied = store_->apply(entry.index.value, *command, mine, slices ? options_.read_slice : SIZE_MAX);
  if (store::marked_level(*command)) on_mark(level);
  if (level < store::kFeatureOfDenials && store_->level() >= store::kFeatureOfDenials) {
    subscribers_.deliver_to_all(store_->access());
  }
  if (applied.changes) {
    counters_.add_changes(*applied.changes, applying_since_);
    subscribers_.deliver_changes(applied.changes);
  }
  if (std::holds_alternative<store::AccessChange>(command->body) && !applied.reply.failure) {
    trial_.on_access();
    subscribers_.deliver_to_all(store_->access());
  }
  if (const auto* const step = std::get_if<store::RestoreStep>(&command->body)) on_restore_step(*step, revision);
  if (std::holds_alternative<store::Txn>(command->body)) ++counters_.txns;
  if (const auto* note = std::get_if<store::BackupNote>(&command->body); note != nullptr && !applied.reply.failure) {
    backup_age_.on_note({note->covered_ms}, !caught_up_, backup_readings());
  }
  update_leases(*command, applied.reply, entry.term);
  if (std::holds_alternative<store::Compact>(command->body)) {
    upkeep_.compacted();
    free_compacted();
  }
  if (applied.late != nullptr) {
    read_executor_.complete(applied.late, Done{std::move(applied.reply), entry.term.value},
                            proposer_.postpone(*command));
  } else if (mine) {
    proposer_.reply(*command, Done{std::move(applied.reply), entry.term.value});
  }
  return std::move(applied.changes);
}

void StateMachine::on_mark(uint32_t level_before) {
  consensus_->post(&ConsensusPort::set_first_level, store_->first_level());
  if (store_->level() > level_before) {
    logger_.info("the feature level is {} from entry {} on", store_->level(), applied_);
    announce_view();
    if (level_raiser_.leading()) upkeep_.propose_settings(*store_);
    proposer_.send_held();
  }
  level_raiser_.marked();
  report_ready();
}

void StateMachine::on_restore_step(const store::RestoreStep& step, store::Revision before) {
  restore_steps_.applied(step, *store_);
  // The view comes first, so that a loop knows the skipped revisions when its own revision passes them.
  announce_view();
  const bool has_jumped = step.kind != store::RestoreStep::Kind::EndLeases && store_->revision() > before;
  if (has_jumped && step.kind == store::RestoreStep::Kind::Promote) {
    // A gap would close the ZooKeeper connections that have watches. So the loops get an empty batch, as the history
    // does.
    auto batch = std::make_shared<store::ChangeBatch>();
    batch->revision = store_->revision();
    subscribers_.deliver_changes(std::move(batch));
  } else if (has_jumped) {
    subscribers_.skip_changes(before, store_->revision());
  }
  report_ready();
}

// Level 2 is the assumption of a member without evidence, so a report of level 4 prevails.
void StateMachine::on_first_level(uint32_t level) {
  if (options_.first_level_is_certain || level != store::kFeatureOfConsul) return;
  store_->assume_first_level(level);
  consensus_->post(&ConsensusPort::set_first_level, store_->first_level());
}

void StateMachine::update_leases(const store::Command& command, const store::Reply& reply, raft::Term term) {
  const store::Body& body = command.body;
  const auto* const revoke = std::get_if<store::LeaseRevoke>(&body);
  if (const auto* const cleanup = std::get_if<store::LeaseCleanup>(&body)) {
    if (term == raft_status_.term) lease_ends_.allow_next_cleanup();
    return lease_ends_.cleaned_up(*store_, cleanup->id, !reply.failure);
  }
  if (reply.failure) {
    // A revocation without an origin was proposed by a leader, which has marked the lease as closing.
    if (revoke != nullptr && command.header.origin.member == kNoMember) leases_.end_failed(*revoke, term);
    return;
  }
  if (revoke != nullptr) {
    ++(command.header.origin.member == kNoMember ? counters_.leases_expired : counters_.leases_revoked);
    leases_.ended(revoke->id);
    if (revoke->kind == store::LeaseKind::ZooKeeper) announce_session({revoke->id, 0});
  } else if (const auto* grant = std::get_if<store::LeaseGrantResult>(&reply.result)) {
    if (const auto lease = store_->lease(grant->id)) leases_.granted(*lease);
    if (std::holds_alternative<store::SessionAttach>(body)) {
      announce_session({grant->id, grant->generation});
    } else {
      ++counters_.leases_granted;
    }
  } else if (const auto* checkpoint = std::get_if<store::LeaseCheckpoint>(&body)) {
    for (const auto& item : checkpoint->items) leases_.checkpointed(item.id, item.remaining_ms);
  }
}

void StateMachine::announce_session(const SessionNews& news) {
  proposer_.on_session(news.id);
  subscribers_.deliver_to_all(news);
}

// Reports the sessions of `before` that were ended or attached by entries which this member has skipped.
void StateMachine::announce_sessions_since(const store::Store& before) {
  std::optional<store::LeaseId> after;
  for (auto some = before.leases(after, 1000); !some.empty(); some = before.leases(after, 1000)) {
    for (const store::LeaseInfo& known : some) {
      if (known.kind != store::LeaseKind::ZooKeeper) continue;
      const auto now = store_->lease(known.id);
      if (!now || now->generation != known.generation) announce_session({known.id, now ? now->generation : 0});
    }
    after = some.back().id;
  }
}

void StateMachine::fatal(Error error) {
  if (fatal_) std::exchange(fatal_, {})(std::move(error));
}

// ---- Clients ------------------------------------------------------------------------------------

void StateMachine::submit(ClientId client, Instant sent, std::vector<Submission> submissions) {
  arrival_ = {sent, loop_.now()};
  for (Submission& submission : submissions) {
    if (auto* proposal = std::get_if<ProposalRequest>(&submission)) {
      if (awaits_jump()) {
        const NotApplied why{Refusal::NoLeader, "the first leader after the restore has not raised the revision yet"};
        subscribers_.deliver(client, ProposalReply{std::move(proposal->done), why});
        continue;
      }
      if (proposal->sender.is_user) users_.add(arrival_.received, proposal->sender.name, proposal->command.size());
      admission_.admit(client, arrival_, std::move(*proposal));
    } else if (auto* read = std::get_if<ReadRequest>(&submission)) {
      ++counters_.reads;
      if (read->sender.is_user) users_.add(arrival_.received, read->sender.name, read->command.size());
      proposer_.turns().note_sender(arrival_.received, read->sender.name);
      read->arrival = arrival_;
      if (!proposer_.hold_read(client, *read)) serve(client, std::move(*read));
    } else {
      std::get<Query>(submission)(queries_);
    }
  }
  proposer_.send();
}

void StateMachine::serve(ClientId client, ReadRequest request) {
  if (stopped_) return read_executor_.refuse(client, std::move(request), {Refusal::Stopping, "the member is stopping"});
  if (request.consistency == Consistency::Local) return read_executor_.execute(*store_, client, std::move(request));
  reads_.confirm([this, client, request = std::move(request)](Answer<raft::Index> ready) mutable {
    if (ready) return read_executor_.execute(*store_, client, std::move(request));
    read_executor_.refuse(client, std::move(request), std::move(ready.error()));
  });
}

// ---- Periodic work ------------------------------------------------------------------------------

void StateMachine::tick() {
  constexpr Duration kTickInterval = milliseconds(100);
  constexpr Duration kCompareInterval = seconds(1);
  const Duration interval = std::min(kTickInterval, std::max<Duration>(options_.idle_scan, milliseconds(1)));
  tick_timer_ = loop_.call_at(loop_.now() + interval, [this] { tick(); });
  if (stopped_ || halted_) return;
  replay_check_->record(*store_, applied_term_);
  backup_age_.observe(backup_readings());
  stamp_lead_ = stamp_lead_.with(store_->largest_stamp(), options_.time.now(loop_));
  report_ready();
  level_raiser_.run();
  warn_of_low_level();
  expire_requests();
  subscribers_.report_gaps();
  subscribers_.end_old_page();
  wake_consensus();
  // The connection to the leader may have been restored without another event.
  proposer_.send_held();
  client_snapshots_.expire(*store_);
  // A reader may have held back the last compaction.
  if (!replacing() && store_->usage().compacted_bytes > 0) free_compacted();
  check_limits();
  if (!raft_status_.ready_to_serve) return;
  if (loop_.now() >= next_comparison_) {
    next_comparison_ = loop_.now() + kCompareInterval;
    digest_checker_.compare(members_.newest());
  }
  if (!replacing()) upkeep_.run(*store_);
}

void StateMachine::set_progress(const MemberProgress& progress) {
  progress_ = progress;
  consensus_->post(&ConsensusPort::confirm_progress);
  expire_requests();
}

void StateMachine::expire_requests() {
  const Instant now = loop_.now();
  const Instant due =
      progress_.serves() ? now : std::max(now, progress_.gives_up_before(now) + options_.request_timeout);
  proposer_.expire(due, progress_.serves());
  reads_.expire(due);
}

// Called after entries were applied, and by tick().
void StateMachine::check_limits() {
  options_.memory.on_state_size(static_cast<size_t>(store_->usage().memory_bytes));
  proposer_.turns().set_closed(awaits_compaction(*store_) && !client_snapshots_.pins_within_quota(*store_));
  proposer_.send();
  if (replacing()) return;
  if (raft_status_.ready_to_serve) {
    upkeep_.check_quota(*store_);
    if (!stopped_) restore_steps_.run(*store_);
    if (!stopped_) lease_ends_.propose_cleanup(*store_);
  }
  maybe_snapshot();
}

// Frees the data that a compaction has hidden, in slices.
void StateMachine::free_compacted() {
  if (std::exchange(compacting_, true)) return;
  long_work_.add([this] {
    constexpr size_t kSlice = 2048;
    if (store_->compact_step(kSlice)) return false;
    compacting_ = false;
    return true;
  });
}

ProposeAsLeader StateMachine::leader_proposer() {
  return [this](const store::Body& body, Function<void(bool)> done) {
    consensus_->post(&ConsensusPort::propose_in, raft_status_.term,
                     store::encode(store::Command{.header = {}, .body = body}),
                     [done = std::move(done)](const raft::ProposeResult& result) mutable { done(result.has_value()); });
  };
}

Upkeep::Actions StateMachine::upkeep_actions() {
  return {.propose = leader_proposer(), .ask_time = [this](Function<void(WallTime)> done) {
            consensus_->post(&ConsensusPort::clocks,
                             [done = std::move(done)](const ClockReport& report) mutable { done(report.time); });
          }};
}

// ---- Raft's status ------------------------------------------------------------------------------

void StateMachine::on_raft_status(const raft::Status& raft_status) {
  const raft::Status before = std::exchange(raft_status_, raft_status);
  if (before.leader != raft_status.leader && raft_status.leader != kNoMember) ++counters_.leader_changes;
  const bool new_term = before.leader != raft_status.leader || before.term != raft_status.term;
  times_.set_has_leader(raft_status.leader != kNoMember);
  proposer_.on_raft_status(before, raft_status);
  if (new_term || before.role != raft_status.role) announce_view();
  if (before.role == raft::Role::Leader && raft_status.role != raft::Role::Leader) {
    leases_.stop_leading();
    digest_checker_.stop_leading();
    upkeep_.stop_leading();
    level_raiser_.stop_leading();
    restore_steps_.stop_leading();
  }
  if (raft_status.ready_to_serve && (!before.ready_to_serve || before.term != raft_status.term)) {
    lease_ends_.allow_next_cleanup();
    begin_leading();
  }
  if (raft_status.leader != kNoMember) {
    restore_steps_.leader_known(*store_);
    reads_.leader_known();
    check_ready();
  }
}

// Deadlines start only after the state contains all entries of earlier leaders (core L2, L3).
void StateMachine::begin_leading() {
  reads_.confirm([this, term = raft_status_.term](Answer<raft::Index> ready) {
    if (stopped_ || raft_status_.term != term || !raft_status_.ready_to_serve) return;
    // The leadership was not confirmed in time, but it is not lost either. Retried, because no lease expires without
    // deadlines.
    if (!ready) return begin_leading();
    leases_.lead(term, *store_);
    upkeep_.lead(*store_);
    level_raiser_.lead(term);
    restore_steps_.lead();
    restore_steps_.run(*store_);
    report_ready();
  });
}

void StateMachine::on_configuration(const raft::Configuration& configuration) {
  if (members_.on_appended(configuration)) announce_view();
}

void StateMachine::on_ready(Task ready) {
  ready_ = std::move(ready);
  check_ready();
}

void StateMachine::check_ready() {
  if (!ready_ || raft_status_.leader == kNoMember) return;
  reads_.confirm([this](Answer<raft::Index> answer) {
    if (!ready_) return;
    if (!answer) return check_ready();
    caught_up_ = true;
    report_ready();
  });
}

// A leader completes a rise of the level first, so that its first clients can use all features.
void StateMachine::report_ready() {
  const bool rising = raft_status_.role == raft::Role::Leader && (!level_raiser_.leading() || level_raiser_.busy());
  if (!ready_ || !caught_up_ || rising || proposer_.awaits_min_level() || awaits_jump()) return;
  if (store_->level() > options_.max_feature_level) {
    logger_.warn("the feature level is {} and never falls: --max-feature-level {} only prevents a further rise",
                 store_->level(), options_.max_feature_level);
  }
  std::exchange(ready_, Task())();
}

// The rise to the minimum level takes a few messages, unless a member of the previous release prevents it.
void StateMachine::warn_of_low_level() {
  const bool has_waited = caught_up_ && loop_.now() - proposer_.leader_since() > 2 * options_.election;
  if (!proposer_.awaits_min_level() || !has_waited || raft_status_.leader == kNoMember) return;
  if (std::exchange(low_level_warned_in_, raft_status_.term) == raft_status_.term) return;
  logger_.warn(
      "this member accepts no writes, because the cluster is below feature level {}: start all members, and remove "
      "--max-feature-level from them",
      store::kMinFeatureLevel);
}

void StateMachine::on_call(MemberId from, peer::Call call, peer::Responder respond) {
  switch (static_cast<CallKind>(call.kind)) {
    case CallKind::RenewLeases: return leases_.answer_renewals(std::move(call), std::move(respond));
    case CallKind::LeaseTime: return leases_.answer_time(std::move(call), std::move(respond));
    case CallKind::Digest: return digest_checker_.answer_digest(std::move(call), std::move(respond));
    case CallKind::Trial: return respond(trial_.answer(call.payload));
    case CallKind::Rebuild:
      if (from != raft_status_.leader)
        return respond(encode_refusal(Error{Code::Refused, "only the leader may request a rebuild"}));
      return digest_checker_.answer_rebuild(std::move(respond));
    default:
      logger_.warn("member {:x} sent a call that this version does not know (kind {})", from.value, call.kind);
      respond(encode_refusal(Error{Code::Invalid, "this member does not know the call"}));
  }
}

size_t StateMachine::pending() const {
  return proposer_.pending() + (reads_.empty() ? 0 : 1) + leases_.pending() + lease_ends_.size() + long_work_.size() +
         client_snapshots_.size();
}

Status StateMachine::status() const {
  const store::Usage usage = store_->usage();
  const int64_t quota = store_->settings().memory_quota_bytes;
  return Status{.cluster_id = 0,
                .member_id = options_.self,
                .leader = raft_status_.leader,
                .term = raft_status_.term.value,
                .commit_index = (inbox_.empty() ? applied_ : inbox_.back().index).value,
                .applied_index = applied_.value,
                .revision = store_->revision(),
                .compacted = store_->compacted(),
                .is_learner = members_.newest().is_learner(options_.self),
                .bytes_in_use = usage.data_bytes + usage.history_bytes,
                .bytes_allocated = std::max(usage.memory_bytes, usage.data_bytes + usage.history_bytes),
                .counted_bytes = used_bytes(usage),
                .quota_bytes = std::max<int64_t>(quota, 0),
                .alarms = store_->alarms(),
                .holds_writes = store_->restore().plan.holds_writes()};
}

// ---- Stopping -----------------------------------------------------------------------------------

void StateMachine::stop(Task done) {
  stopped_ = true;
  subscribers_.deliver_stop();
  proposer_.stop();
  long_work_.reservations().cancel_all();
  reads_.stop();
  leases_.stop();
  digest_checker_.stop();
  snapshots_.abandon();
  subscribers_.flush();
  halted_ ? done() : replay_check_->record_last(*store_, applied_term_, std::move(done));
}

}  // namespace witan::node
