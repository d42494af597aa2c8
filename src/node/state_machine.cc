#include "node/state_machine.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "node/consensus.h"

namespace witan::node {
namespace {

// Limits for one turn of the loop, so that timers and other tasks run in between (core P4).
constexpr size_t kEntriesPerTurn = 256;
constexpr size_t kBytesPerTurn = size_t{4} << 20;

const Error kStopping{Code::Unavailable, "the member is stopping"};

}  // namespace

StateMachine::StateMachine(StateMachineOptions options, std::unique_ptr<store::Store> store, raft::SnapshotMeta applied,
                           env::Loop& loop, Snapshots& snapshots, Logger logger)
    : options_(std::move(options)), loop_(loop), snapshots_(snapshots), logger_(logger), store_(std::move(store)),
      applied_(applied.index), applied_term_(applied.term), applied_terms_(raft::TermSpans::of(applied)),
      applied_configuration_(applied.configuration), members_(applied.configuration),
      configuration_(std::move(applied.configuration)), rebuild_(rebuild_sources()),
      subscribers_(loop, options_.max_backlog_bytes), long_work_(loop, subscribers_),
      client_snapshots_(long_work_, subscribers_), reads_(loop, options_.request_timeout, milliseconds(20)),
      leases_(loop, options_.election, options_.session_allowance, reads_, logger.named("lease")),
      lease_ends_(loop, options_.request_timeout, subscribers_, leader_proposer()),
      digest_checker_(options_.self, options_.election, digest_actions(), logger.named("audit")),
      upkeep_({.self = options_.self,
               .auto_compaction = options_.auto_compaction,
               .idle_scan = options_.idle_scan,
               .settings = options_.settings},
              loop, upkeep_actions(), logger),
      snapshot_trigger_(options_.snapshot_entries, options_.snapshot_bytes) {
  update_member_number();
  // The last change of members before a snapshot is unknown, so the revision of the snapshot is used.
  if (members_.version > 0) members_since_ = store_->revision();
  reads_.applied(applied_);
  if (options_.observer != nullptr) options_.observer->replaced(applied_, *store_);
}

StateMachine::~StateMachine() { loop_.cancel(tick_timer_); }

void StateMachine::connect(const Remote<Consensus>& consensus, ReplayCheck& replay_check) {
  consensus_ = &consensus;
  replay_check_ = &replay_check;
  level_raiser_.connect(consensus, [this]() -> const store::Store& { return *store_; });
  reads_.connect(consensus);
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
  if (!apply_later_.scheduled()) apply_some();
}

void StateMachine::apply_some() {
  if (replacing() || halted_) return;
  const Instant begun = loop_.now();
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
  if (applied_ > before) counters_.add_apply(loop_.now() - begun);
  consensus_->post(&Consensus::applied, applied_, store_->largest_stamp());
  check_limits();
  if (!inbox_.empty()) apply_later_.schedule();
}

// Core F1: delivers the changes of the entry, then its reply, then runs the reads that waited for the entry.
void StateMachine::apply(const raft::Entry& entry) {
  CHECK(entry.index == applied_ + 1, "entry {} after {}", entry.index, applied_);
  applied_ = entry.index;
  const raft::Term before = std::exchange(applied_term_, entry.term);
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
      applied_configuration_ = std::move(*configuration);
      if (!applied_configuration_.joint) announce_members();
    }
  }
  const store::Digest digest = store_->digest();
  check_replay(digest);
  if (halted_) return;
  digest_checker_.applied(entry.index, digest);
  if (options_.observer != nullptr) options_.observer->applied(entry, *store_, changes);
  std::vector<uint64_t> replaced;
  pending_.committed(entry.index, entry.term, replaced);
  resolve_replaced(replaced);
  if (entry.term != before) send_held();
  reads_.applied(entry.index);
}

void StateMachine::check_replay(const store::Digest& digest) {
  if (auto checked = replay_check_->applied(applied_, digest); !checked) {
    halted_ = true;
    fatal(std::move(checked.error()));
  }
}

void StateMachine::resolve_replaced(const std::vector<uint64_t>& requests) {
  for (const uint64_t request : requests) {
    resolve(request, NotApplied{Refusal::LeaderChanged, "an entry of another leader replaced the command in the log"});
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
  const store::Origin& origin = command->header.origin;
  const bool mine = origin.member == options_.self && origin.incarnation == options_.incarnation &&
                    pending_.find(origin.request) != nullptr;
  const uint32_t level = store_->level();
  store::Applied applied = store_->apply(entry.index.value, *command, mine);
  if (store::marked_level(*command)) on_mark(level);
  if (applied.changes) {
    counters_.add_changes(*applied.changes);
    subscribers_.deliver_changes(applied.changes);
  }
  if (std::holds_alternative<store::AccessChange>(command->body) && !applied.reply.failure) {
    subscribers_.deliver_to_all(store_->access());
  }
  if (std::holds_alternative<store::Txn>(command->body)) ++counters_.txns;
  update_leases(*command, applied.reply, entry.term);
  if (std::holds_alternative<store::Compact>(command->body)) free_compacted();
  if (mine) resolve_applied(origin.request, command->body, Done{std::move(applied.reply), entry.term.value});
  return std::move(applied.changes);
}

void StateMachine::on_mark(uint32_t level_before) {
  consensus_->post(&Consensus::set_first_level, store_->first_level());
  if (store_->level() > level_before) {
    logger_.info("the feature level is {} from entry {} on", store_->level(), applied_);
    if (level_raiser_.leading()) upkeep_.propose_settings(*store_);
  }
  level_raiser_.marked();
  report_ready();
}

// Level 2 is the assumption of a member without evidence, so a report of level 4 prevails.
void StateMachine::on_first_level(uint32_t level) {
  if (options_.first_level_is_certain || level != store::kFeatureOfConsul) return;
  store_->assume_first_level(level);
  consensus_->post(&Consensus::set_first_level, store_->first_level());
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
  broken_sessions_.erase(news.id);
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

void StateMachine::resolve(uint64_t request, Outcome outcome) {
  auto proposal = pending_.take(request);
  if (!proposal) return;
  if (!std::holds_alternative<Done>(outcome)) {
    ++counters_.failed_proposals;
    break_session(proposal->session, proposal->generation);
  }
  subscribers_.deliver(proposal->client, ProposalReply{std::move(proposal->done), std::move(outcome)});
  for (ReadRequest& read : proposal->then) serve(proposal->client, std::move(read));
}

// Holds the reply to a revocation, or to the attachment of an ended session, until the lease's keys are deleted (core
// L4e). A client that then opens a new session finds no nodes of the old one.
void StateMachine::resolve_applied(uint64_t request, const store::Body& body, Done done) {
  store::LeaseId lease;
  if (const auto* const revoke = std::get_if<store::LeaseRevoke>(&body)) lease = revoke->id;
  if (const auto* const attach = std::get_if<store::SessionAttach>(&body)) lease = attach->id;
  const store::Reason reason = done.reply.failure.reason;
  const bool ended = reason == store::Reason::None || reason == store::Reason::LeaseNotFound ||
                     reason == store::Reason::SessionExpired;
  if (!ended || !store_->is_ending(lease)) return resolve(request, std::move(done));
  auto proposal = pending_.take(request);
  if (!proposal) return;
  for (ReadRequest& read : proposal->then) serve(proposal->client, std::move(read));
  lease_ends_.hold(lease, proposal->client, std::move(proposal->done), std::move(done));
}

// Sessions that have ended are not added, because apply() rejects their commands, and because no later event would
// remove them from broken_sessions_.
void StateMachine::break_session(store::LeaseId session, uint64_t generation) {
  if (session == store::LeaseId(0) || !store_->lease(session)) return;
  uint64_t& broken = broken_sessions_[session];
  broken = std::max(broken, generation);
}

// Core L5d: fails all waiting ordered commands, because a command before them may have been lost.
void StateMachine::break_sessions() {
  ++order_epoch_;
  for (const uint64_t request : pending_.ordered()) {
    const bool maybe = pending_.find(request)->maybe_appended;
    resolve(request, maybe ? Outcome(Unknown{Unknown::Why::LeaderLost})
                           : Outcome(NotApplied{Refusal::NoLeader, "the leader changed"}));
  }
}

void StateMachine::fatal(Error error) {
  if (fatal_) std::exchange(fatal_, {})(std::move(error));
}

// ---- Clients ------------------------------------------------------------------------------------

void StateMachine::attach(ClientId client) {
  subscribers_.attach(client, Attached{store_->revision(), view(), store_->access()});
}

View StateMachine::view() const {
  return View{.leader = raft_status_.leader,
              .term = raft_status_.term.value,
              .is_learner = configuration_.is_learner(options_.self),
              .is_leader = raft_status_.role == raft::Role::Leader,
              .number = member_number_,
              .members_version = members_.version,
              .members_changed = members_.changed,
              .members_since = members_since_};
}

void StateMachine::announce_view() { subscribers_.deliver_to_all(view()); }

// ---- Reads --------------------------------------------------------------------------------------

void StateMachine::serve(ClientId client, ReadRequest request) {
  ++counters_.reads;
  if (stopped_) return read_executor_.refuse(client, std::move(request), {Refusal::Stopping, "the member is stopping"});
  if (PendingProposals::PendingProposal* const before = pending_.find(client, request.after)) {
    request.after = 0;
    return before->then.push_back(std::move(request));
  }
  if (request.consistency == Consistency::Local) return read_executor_.execute(*store_, client, std::move(request));
  reads_.confirm([this, client, request = std::move(request)](Answer<raft::Index> ready) mutable {
    if (ready) return read_executor_.execute(*store_, client, std::move(request));
    read_executor_.refuse(client, std::move(request), std::move(ready.error()));
  });
}

// ---- Proposals ----------------------------------------------------------------------------------

void StateMachine::submit(ClientId client, std::vector<Submission> submissions) {
  for (Submission& submission : submissions) {
    if (auto* proposal = std::get_if<ProposalRequest>(&submission)) {
      propose(client, std::move(*proposal));
    } else if (auto* read = std::get_if<ReadRequest>(&submission)) {
      serve(client, std::move(*read));
    } else {
      std::get<StateMachineTask>(submission)(*this);
    }
  }
  if (!proposals_.empty()) consensus_->post(&Consensus::propose, std::exchange(proposals_, {}));
}

void StateMachine::propose(ClientId client, ProposalRequest request) {
  // A refusal also prevents the later commands of the session.
  const auto refuse = [&](Refusal refusal, const std::string& why) {
    ++counters_.failed_proposals;
    break_session(request.session, request.generation);
    subscribers_.deliver(client, ProposalReply{std::move(request.done), NotApplied{refusal, why}});
  };
  if (stopped_) return refuse(Refusal::Stopping, "the member is stopping");
  if (request.too_large) return refuse(Refusal::TooLarge, "the command is larger than the request limit");
  if (const uint32_t needed = store::needed_level(request.command.view()); needed > store_->level()) {
    return refuse(Refusal::Other,
                  fmt::format("the request needs feature level {}, and the cluster has level {}: upgrade "
                              "all members and start them without --max-feature-level",
                              needed, store_->level()));
  }
  if (pending_.size() >= options_.max_pending)
    return refuse(Refusal::TooManyRequests, "too many proposals are waiting");
  const bool ordered = request.session != store::LeaseId(0) || request.at_once;
  if (const auto broken = broken_sessions_.find(request.session);
      ordered && broken != broken_sessions_.end() && broken->second >= request.generation) {
    return refuse(Refusal::LeaderChanged, "a command of this session may have been lost: attach the session again");
  }
  const uint64_t number = pending_.add({.client = client,
                                        .done = std::move(request.done),
                                        .ordered = ordered,
                                        .session = request.session,
                                        .generation = request.generation,
                                        .ticket = request.ticket},
                                       loop_.now() + options_.request_timeout);
  store::set_origin(request.command, store::Origin{options_.self, options_.incarnation, number});
  proposals_.push_back(Proposal{number, std::move(request.command), ordered ? order_epoch_ : 0});
}

void StateMachine::appended(std::vector<uint64_t> requests, raft::Accepted where) {
  for (size_t i = 0; i < requests.size() && where.first + i <= applied_; ++i) {
    const PendingProposals::PendingProposal* const proposal = pending_.find(requests[i]);
    if (proposal != nullptr && proposal->maybe_in_snapshot) resolve(requests[i], Unknown{Unknown::Why::LeaderLost});
  }
  pending_.appended(std::move(requests), where);
  if (where.term < applied_term_) end_earlier_terms();
}

// An earlier leader's reply may arrive after the first entry of the next leader.
void StateMachine::end_earlier_terms() {
  std::vector<uint64_t> replaced;
  pending_.end_earlier_terms(replaced);
  resolve_replaced(replaced);
  send_held();
}

void StateMachine::refused(std::vector<Proposal> proposals, Error why) {
  for (Proposal& proposal : proposals) {
    if (proposal.order_epoch != 0) {
      resolve(proposal.request, NotApplied{Refusal::NoLeader, why.message});
      continue;
    }
    switch (why.code) {
      // The proposal is certainly not in any log, so it may be sent to the next leader (core P2).
      case Code::NotLeader:
      case Code::Unavailable:
      case Code::Refused: pending_.hold(std::move(proposal)); break;
      case Code::Exhausted: resolve(proposal.request, NotApplied{Refusal::TooManyRequests, why.message}); break;
      default: resolve(proposal.request, NotApplied{Refusal::Other, why.message});
    }
  }
  break_sessions();
}

// Unordered proposals are sent again as soon as it is certain that the leader did not commit them (scenario
// AWriteForwardedToAKilledLeaderIsForwardedToTheNext).
void StateMachine::unanswered(std::vector<Proposal> proposals, raft::Term term) {
  for (Proposal& proposal : proposals) {
    PendingProposals::PendingProposal* const pending = pending_.find(proposal.request);
    if (pending == nullptr || proposal.order_epoch != 0) continue;
    pending->lost_connection = true;
    if (pending->maybe_in_snapshot) {
      resolve(proposal.request, Unknown{Unknown::Why::LeaderLost});
    } else {
      pending_.unanswered(std::move(proposal), term);
    }
  }
  if (term < applied_term_) end_earlier_terms();
  break_sessions();
}

// Proposals that the leader never received are sent again: at once if the leader has appended nothing since, otherwise
// at the next tick (scenario AWriteOnABrokenPeerConnectionIsForwardedAgain).
void StateMachine::log_ends(raft::Term term, raft::Index last) {
  pending_.log_ends(term, last, applied_);
  send_held();
}

void StateMachine::out_of_order(std::vector<uint64_t> requests) {
  for (const uint64_t request : requests) {
    resolve(request, NotApplied{Refusal::LeaderChanged, "an earlier command of the session may have been lost"});
  }
}

void StateMachine::send_held() {
  if (raft_status_.leader == kNoMember) return;
  std::vector<Proposal> held = pending_.take_held();
  if (!held.empty()) consensus_->post(&Consensus::propose, std::move(held));
}

void StateMachine::expire(Instant now) {
  while (const auto request = pending_.expired(now)) {
    const PendingProposals::PendingProposal* proposal = pending_.find(*request);
    if (!proposal->maybe_appended) {
      resolve(*request, NotApplied{Refusal::NoLeader, "no leader was found in time"});
    } else {
      resolve(*request, Unknown{proposal->lost_connection ? Unknown::Why::ConnectionLost : Unknown::Why::Timeout});
    }
  }
  counters_.failed_proposals += lease_ends_.fail(Unknown::Why::Timeout, now);
  reads_.expire(now);
}

// ---- Periodic work ------------------------------------------------------------------------------

void StateMachine::tick() {
  constexpr Duration kTickInterval = milliseconds(100);
  constexpr Duration kCompareInterval = seconds(1);
  const Duration interval = std::min(kTickInterval, std::max<Duration>(options_.idle_scan, milliseconds(1)));
  tick_timer_ = loop_.call_at(loop_.now() + interval, [this] { tick(); });
  if (stopped_ || halted_) return;
  replay_check_->record(*store_, applied_term_);
  report_ready();
  level_raiser_.run();
  expire(loop_.now());
  subscribers_.report_gaps();
  // The connection to the leader may have been restored without another event.
  send_held();
  check_limits();
  if (!raft_status_.ready_to_serve) return;
  if (loop_.now() >= next_comparison_) {
    next_comparison_ = loop_.now() + kCompareInterval;
    digest_checker_.compare(configuration_);
  }
  if (!replacing()) upkeep_.run(*store_);
}

// Called after entries were applied, and by tick().
void StateMachine::check_limits() {
  if (replacing()) return;
  if (raft_status_.ready_to_serve) {
    upkeep_.check_quota(*store_);
    if (!stopped_) lease_ends_.propose_cleanup(*store_);
  }
  maybe_snapshot();
}

// Frees the data that a compaction has hidden, in slices.
void StateMachine::free_compacted() {
  upkeep_.compacted();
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
    consensus_->post(&Consensus::propose_in, raft_status_.term,
                     store::encode(store::Command{.header = {}, .body = body}),
                     [done = std::move(done)](const raft::ProposeResult& result) mutable { done(result.has_value()); });
  };
}

Upkeep::Actions StateMachine::upkeep_actions() {
  return {.propose = leader_proposer(), .ask_time = [this](Function<void(WallTime)> done) {
            consensus_->post(&Consensus::clocks,
                             [done = std::move(done)](const ClockReport& report) mutable { done(report.time); });
          }};
}

// ---- Raft's status ------------------------------------------------------------------------------

void StateMachine::on_raft_status(const raft::Status& raft_status) {
  const raft::Status before = std::exchange(raft_status_, raft_status);
  if (before.leader != raft_status.leader && raft_status.leader != kNoMember) ++counters_.leader_changes;
  const bool new_term = before.leader != raft_status.leader || before.term != raft_status.term;
  if (new_term) break_sessions();
  if (new_term || before.role != raft_status.role) announce_view();
  if (before.role == raft::Role::Leader && raft_status.role != raft::Role::Leader) {
    leases_.stop_leading();
    digest_checker_.stop_leading();
    upkeep_.stop_leading();
    level_raiser_.stop_leading();
  }
  if (raft_status.ready_to_serve && (!before.ready_to_serve || before.term != raft_status.term)) {
    lease_ends_.allow_next_cleanup();
    begin_leading();
  }
  if (raft_status.leader != kNoMember) {
    send_held();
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
    report_ready();
  });
}

void StateMachine::on_configuration(const raft::Configuration& configuration) {
  const bool was_learner = configuration_.is_learner(options_.self);
  configuration_ = configuration;
  update_member_number();
  if (configuration_.is_learner(options_.self) != was_learner) announce_view();
}

// The addition of a second voter is answered before its commit (core M5a).
const raft::Configuration& StateMachine::certain_members() const {
  const auto voters = [](const raft::Configuration& of) {
    return std::ranges::count_if(of.members, [&](const raft::Member& member) { return of.is_voter(member.id); });
  };
  return voters(members_) <= 1 && voters(configuration_) > 1 ? configuration_ : members_;
}

void StateMachine::announce_members() {
  if (members_.version != applied_configuration_.version) members_since_ = store_->revision();
  members_ = applied_configuration_;
  announce_view();
}

void StateMachine::update_member_number() {
  if (const raft::Member* const me = configuration_.find(options_.self)) member_number_ = record_of(*me).number;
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
  if (!ready_ || !caught_up_ || rising) return;
  if (store_->level() > options_.max_feature_level) {
    logger_.warn("the feature level is {} and never falls: --max-feature-level {} only prevents a further rise",
                 store_->level(), options_.max_feature_level);
  }
  std::exchange(ready_, Task())();
}

void StateMachine::on_call(MemberId from, peer::Call call, peer::Responder respond) {
  switch (static_cast<CallKind>(call.kind)) {
    case CallKind::RenewLeases: return leases_.answer_renewals(std::move(call), std::move(respond));
    case CallKind::LeaseTime: return leases_.answer_time(std::move(call), std::move(respond));
    case CallKind::Digest: return digest_checker_.answer_digest(std::move(call), std::move(respond));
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
  return pending_.size() + (reads_.empty() ? 0 : 1) + leases_.pending() + lease_ends_.size() + long_work_.size() +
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
                .is_learner = configuration_.is_learner(options_.self),
                .bytes_in_use = usage.data_bytes + usage.history_bytes,
                .bytes_allocated = std::max(usage.memory_bytes, usage.data_bytes + usage.history_bytes),
                .quota_bytes = std::max<int64_t>(quota, 0),
                .alarms = store_->alarms()};
}

StateStats StateMachine::state_stats() const {
  const store::Usage usage = store_->usage();
  StateStats out;
  out.znodes = store_->znode_count();
  out.data_bytes = usage.data_bytes;
  out.memory_bytes = usage.memory_bytes;
  out.sessions = usage.sessions;
  out.session_keys = usage.session_keys;
  for (const raft::Member& member : configuration_.members) {
    ++(configuration_.is_learner(member.id) ? out.learners : out.voters);
  }
  out.members = out.voters + out.learners;
  out.votes = configuration_.is_voter(options_.self);
  return out;
}

// ---- Stopping -----------------------------------------------------------------------------------

void StateMachine::stop(Task done) {
  stopped_ = true;
  subscribers_.deliver_stop();
  while (const auto request = pending_.oldest()) {
    const bool maybe = pending_.find(*request)->maybe_appended;
    resolve(*request, maybe ? Outcome(Unknown{Unknown::Why::Stopping})
                            : Outcome(NotApplied{Refusal::Stopping, kStopping.message}));
  }
  counters_.failed_proposals += lease_ends_.fail(Unknown::Why::Stopping, Instant::never());
  reads_.stop();
  leases_.stop();
  digest_checker_.stop();
  snapshots_.abandon();
  subscribers_.flush();
  halted_ ? done() : replay_check_->record_last(*store_, applied_term_, std::move(done));
}

}  // namespace witan::node
