#include "core/raft/core.h"

#include <algorithm>

#include "foundation/base/check.h"
#include "foundation/base/planted.h"

namespace witan::raft {
namespace {

// True if the log on disk can continue after the snapshot without a reset.
bool agrees(const SnapshotMeta& snapshot, const std::vector<Entry>& entries) {
  // Without entries it is unknown where the log on disk ends, so a reset lets it continue after the snapshot.
  if (entries.empty()) return snapshot.index == Index(0);
  if (entries.front().index == snapshot.index + 1) return true;
  if (entries.back().index < snapshot.index) return false;
  return entries[snapshot.index - entries.front().index].term == snapshot.term;
}

// Creates the log from the recovered state. If the entries disagree with the snapshot, they are dropped, and `reset` is
// set to the snapshot that replaces them.
Log recover_log(Initial& initial, std::optional<SnapshotMeta>& reset) {
  const SnapshotMeta& snapshot = initial.snapshot;
  std::vector<Entry> entries = std::move(initial.entries);
  if (!agrees(snapshot, entries)) {
    entries.clear();
    reset = snapshot;
  }
  CHECK(initial.applied >= snapshot.index, "applied {} is older than the snapshot at {}", initial.applied,
        snapshot.index);
  if (entries.empty() || entries.front().index > snapshot.index) {
    return Log(snapshot.index, snapshot.term, std::move(entries), initial.applied);
  }
  // Entries from before the end of the snapshot are kept for slow followers. The first of them only provides its term.
  const Entry base = entries.front();
  entries.erase(entries.begin());
  return Log(base.index, base.term, std::move(entries), initial.applied);
}

}  // namespace

Term term_of(const Message& message) {
  return std::visit([](const auto& m) { return m.term; }, message);
}

Raft::Core::Core(Options options, Initial initial, Instant now, Rng rng, Logger logger)
    : options_(options), rng_(rng), logger_(std::move(logger)), now_(now), term_(initial.hard_state.term),
      vote_(initial.hard_state.vote), log_(recover_log(initial, reset_)),
      configurations_(initial.snapshot.index, initial.snapshot.configuration), saved_(initial.hard_state),
      writes_(initial.hard_state), committed_terms_(TermSpans::of(initial.snapshot)) {
  recover_configurations();
  if (log_.last_term() > term_) {
    term_ = log_.last_term();
    vote_ = kNoMember;
  }
  log_.commit_to(std::min(initial.hard_state.commit, log_.last()));
  configurations_.commit_to(log_.commit());  // the owner may ask for the committed configuration before the first step
  // A single voter need not wait, because no other member can lead.
  role_ = FollowerRole{
      .leader = kNoMember, .last_contact = now, .deadline = quorum_.is_only(options_.id) ? now : election_deadline()};
}

// Collects the configurations that follow the snapshot in the log.
void Raft::Core::recover_configurations() {
  const Index snapshot = configurations_.newest_index();
  for (Index i = log_.base() + 1; i <= log_.last(); ++i) {
    if (i <= snapshot || log_.at(i).kind != EntryKind::Membership) continue;
    Result<Configuration> configuration = decode_configuration(log_.at(i).data);
    CHECK(configuration.has_value(), "entry {} of the log: {}", i, configuration.error().message);
    configurations_.append(i, std::move(*configuration));
  }
  quorum_ = Quorum(configuration());
}

Output Raft::Core::step(Instant now, Event event) {
  now_ = std::max(now_, now);
  std::visit([this](auto& e) { on(e); }, event);
  finish_step();
  return std::exchange(out_, Output{});
}

// Handles the consequences of an event once in each step, so that a batch of acknowledgements or proposals costs one
// commit decision, one message to each peer, and one write.
void Raft::Core::finish_step() {
  if (leader() != nullptr) {
    advance_commit();
    finish_joint_change();
    unpark_reads();
    start_read_round();
    confirm_reads();
    replicate();
    forget_removed_peers();
    step_down_if_removed();
  }
  save();
  fill_output();
}

Instant Raft::Core::next_deadline() const {
  if (const LeaderRole* lead = leader()) {
    if (lead->peers.empty()) return Instant::never();
    const Instant next = std::min({lead->heartbeat_at, lead->check_at, lead->ask_all_at});
    return lead->transfer ? std::min(next, lead->transfer->deadline) : next;
  }
  // A learner has a deadline only to forget a silent leader.
  const bool awaits_leader = !broken_ && configuration().is_learner(options_.id) && status().leader != kNoMember;
  if (!can_campaign() && !awaits_leader) return Instant::never();
  if (const auto* pre = std::get_if<PreCandidateRole>(&role_)) return pre->deadline;
  if (const auto* candidate = std::get_if<CandidateRole>(&role_)) return candidate->deadline;
  return std::get<FollowerRole>(role_).deadline;
}

Status Raft::Core::status() const {
  Status status{.term = term_};
  if (const LeaderRole* lead = leader()) {
    status.role = Role::Leader;
    status.leader = options_.id;
    status.ready_to_serve = log_.commit() >= lead->first;
  } else if (const auto* role = std::get_if<FollowerRole>(&role_)) {
    status.leader = role->leader;
  } else {
    status.role = std::holds_alternative<CandidateRole>(role_) ? Role::Candidate : Role::PreCandidate;
  }
  return status;
}

void Raft::Core::on(const Wake&) {
  if (leader() == nullptr) {
    if (now_ < next_deadline()) return;
    // A learner forgets a silent leader, so that its clients and probes notice the outage as those of a voter do.
    return can_campaign() ? campaign_or_delay() : become_follower(term_, kNoMember);
  }
  check_quorum();
  if (leader() == nullptr) return;
  heartbeat_on_timer();
  widen_read_round();
}

void Raft::Core::on(Receive& event) {
  if (broken_) return;
  Envelope& envelope = event.envelope;
  const MemberId from = envelope.from;
  if (envelope.to != options_.id || from == options_.id || from == kNoMember) {
    logger_.warn("dropped a message from {} to {}: it is not for this member", from, envelope.to);
    return;
  }
  if (down_leader_ && down_leader_->id == from) down_leader_.reset();  // it was started again
  const Term term = term_of(envelope.message);
  if (term < term_) return answer_old_term(from, envelope.message);
  if (!is_plausible(term)) return warn_about_term(from, term);
  if (term > term_ && !catch_up_with_term(from, envelope.message)) return;
  if (LeaderRole* lead = leader()) {
    if (Peer* peer = lead->find(from)) peer->last_contact = now_;
  }
  std::visit([&](auto& message) { on_message(from, message); }, envelope.message);
}

void Raft::Core::on(const Persisted& event) {
  const std::optional<Index> durable = writes_.complete(event.id);
  if (!durable) {
    logger_.warn("ignored the completion of write {} of term {}: no such write is pending", event.id.number,
                 event.id.term);
    return;
  }
  log_.stable_to(planted(Bug::TicketWithoutTerm) ? std::min(event.id.last, log_.last()) : *durable);
  evict_tail();
  if (auto* candidate = std::get_if<CandidateRole>(&role_); candidate != nullptr && writes_.is_durable(term_, vote_)) {
    candidate->votes.record(options_.id, true);
    count_votes();
  }
}

void Raft::Core::on(const Applied& event) {
  // A driver that loaded a snapshot may have applied more than was handed out. The driver reports the index again when
  // the entries are handed out.
  log_.applied_to(std::min(event.index, log_.delivered()));
  evict_tail();
}

// The tail serves other members only. A member that is added later gets the older entries from the disk.
void Raft::Core::evict_tail() { log_.evict(configuration().members.size() == 1 ? 0 : options_.max_tail_bytes); }

void Raft::Core::on(const Compact& event) {
  // A driver with a snapshot at an index has applied that index, even if it has not reported it yet.
  log_.applied_to(std::min(event.index, log_.delivered()));
  log_.compact(event.index);
}

void Raft::Core::save() {
  const bool vote_changed = term_ != saved_.term || vote_ != saved_.vote;
  // The commit index is written with a contradiction, so that a restart finds the contradiction again. Otherwise the
  // leader could overwrite the committed entries.
  const bool writes = vote_changed || log_.has_unsaved() || reset_.has_value() || out_.broken.has_value();
  if (!writes && after_save_.empty()) return;
  Persist persist{.id = writes_.begin(term_, vote_, log_.last())};
  // The hint never names an entry that is not on disk yet, whichever records survive a crash.
  const HardState state{.term = term_, .vote = vote_, .commit = std::min(log_.commit(), log_.stable())};
  if (writes && state != saved_) {
    persist.hard_state = state;
    saved_ = state;
  }
  persist.reset = std::exchange(reset_, std::nullopt);
  Log::Unsaved unsaved = log_.take_unsaved();
  persist.cut_from = unsaved.cut_from;
  persist.entries = std::move(unsaved.entries);
  persist.then_send = std::exchange(after_save_, {});
  out_.persist = std::move(persist);
}

void Raft::Core::fill_output() {
  if (log_.has_committed()) out_.committed = log_.take_committed();
  for (const Entry& entry : out_.committed) committed_terms_.add(entry);
  configurations_.commit_to(log_.commit());
  if (std::exchange(report_configuration_, false)) out_.configuration = configuration();
  if (const Status now = status(); now != reported_status_) {
    reported_status_ = now;
    out_.status = now;
  }
}

// ---- Raft ---------------------------------------------------------------------------------------

Raft::Raft(Options options, Initial initial, Instant now, Rng rng, Logger log)
    : core_(std::make_unique<Core>(options, std::move(initial), now, rng, std::move(log))) {}
Raft::~Raft() = default;
Raft::Raft(Raft&&) noexcept = default;
Raft& Raft::operator=(Raft&&) noexcept = default;

Output Raft::step(Instant now, Event event) { return core_->step(now, std::move(event)); }
Instant Raft::next_deadline() const { return core_->next_deadline(); }
Status Raft::status() const { return core_->status(); }
bool Raft::is_plausible(Term term) const { return core_->is_plausible(term); }
bool Raft::contradicts(const SnapshotMeta& snapshot) const { return core_->contradiction(snapshot).has_value(); }

HardState Raft::hard_state() const { return {core_->term_, core_->vote_, core_->log_.commit()}; }
const Configuration& Raft::configuration() const { return core_->configuration(); }
bool Raft::configuration_committed() const { return core_->configuration_committed(); }
const Configuration& Raft::committed_configuration() const { return core_->configurations_.committed(); }
Index Raft::first_index() const { return core_->log_.base() + 1; }
Index Raft::last_index() const { return core_->log_.last(); }
Index Raft::commit_index() const { return core_->log_.commit(); }
Index Raft::applied_index() const { return core_->log_.applied(); }
const Entry& Raft::unapplied_entry(Index index) const { return core_->log_.at(index); }
Index Raft::durable_index() const { return core_->log_.stable(); }
std::optional<Term> Raft::term_at(Index index) const { return core_->log_.term_at(index); }
std::optional<Term> Raft::committed_term_at(Index index) const { return core_->committed_terms_.term_at(index); }
std::string Raft::describe() const { return core_->describe(); }

uint64_t Raft::round() const { return core_->leader() == nullptr ? 0 : core_->leader()->round; }

std::vector<Progress> Raft::progress() const {
  std::vector<Progress> all;
  const LeaderRole* lead = core_->leader();
  if (lead == nullptr) return all;
  for (const Peer& peer : lead->peers) {
    if (peer.served_until) continue;
    all.push_back({.id = peer.id,
                   .match = peer.match,
                   .next = peer.next,
                   .recently_active = core_->now_ - peer.last_contact < core_->options_.election,
                   .snapshotting = peer.flow == Flow::Snapshot,
                   .round = peer.round,
                   .distance = peer.distance.rank()});
  }
  return all;
}

}  // namespace witan::raft
