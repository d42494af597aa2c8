#include "core/node/consensus/consensus.h"

#include <algorithm>

#include "foundation/base/planted.h"

namespace witan::node {

Consensus::Consensus(ConsensusOptions options, raft::Initial initial, env::Loop& loop, LogWriter& log,
                     SnapshotPort& snapshots, const StateRemotes& state, Rng rng, Logger logger)
    : options_(std::move(options)), loop_(loop), log_(log), snapshots_(snapshots), state_(state.state), logger_(logger),
      driver_(options_.raft, raft::Raft(options_.raft, std::move(initial), loop.now(), rng, logger.named("raft")), loop,
              *this),
      clock_(options_.raft.id, options_.newest_stamp, loop.now(), logger.named("clock")),
      proposals_(driver_, *this, appender_, state.outcomes),
      pace_(driver_, *this, options_.processor_time, rng.fork("pace")) {
  log_.on_write([this](Duration took) { pace_.on_write(took); });
  log_.on_durable([this](raft::Persist done) { on_durable(std::move(done)); });
  log_.on_unreadable([this](const Error& error) { on_unreadable_file(error); });
  log_.on_failure([this](Error error) {
    driver_.feed(raft::StepDown{"the log cannot be written"});
    state_.post(&StatePort::fatal, std::move(error));
  });
}

void Consensus::start() {
  peers_->set_levels(options_.levels);
  finder_.emplace(options_.finder, driver_, *peers_, *this, logger_);
  gate_.emplace(options_.finder, driver_, *peers_, options_.on_successor);
  seeds_.emplace(options_.finder, driver_, *peers_, logger_);
  driver_.start();
  on_configuration(driver_.raft().configuration());
  driver_.feed(raft::Wake{});
  progress_.start(*peers_);
}

// ---- Outputs of raft ----------------------------------------------------------------------------

void Consensus::on_output(raft::Output& output) {
  if (output.configuration) on_configuration(*output.configuration);
  if (output.transfer_refused) transfer_.on_refused(std::move(*output.transfer_refused));
  for (raft::Envelope& envelope : output.messages) peers_->send(std::move(envelope));
  if (output.install) state_.post(&StatePort::install, std::move(*output.install));
  if (output.persist) log_.write(std::move(*output.persist));
  if (output.broken) {
    if (options_.on_broken) options_.on_broken(*output.broken);
    log_.drain([this, why = std::move(*output.broken)]() mutable { state_.post(&StatePort::fatal, std::move(why)); });
  }
  for (const raft::Fetch& wanted : output.fetches) {
    log_.read(wanted.from, wanted.to, wanted.max_bytes, [this, peer = wanted.peer](std::vector<raft::Entry> entries) {
      driver_.feed(raft::Fetched{peer, std::move(entries)});
    });
  }
  for (const MemberId to : output.send_snapshot) {
    snapshots_.send_newest(to, driver_.status().term,
                           [this, to](bool delivered) { driver_.feed(raft::SnapshotSent{to, delivered}); });
  }
  progress_.on_committed(output.committed);
  if (!output.committed.empty()) state_.post(&StatePort::committed, std::move(output.committed));
}

void Consensus::on_durable(raft::Persist done) {
  for (raft::Envelope& envelope : done.then_send) peers_->send(std::move(envelope));
  driver_.persisted(done.id);
  changes_.check();
}

void Consensus::on_deadline() {
  if (!driver_.is_leader()) return;
  followers_.observe(loop_.now(), driver_.raft().progress(), driver_.raft().last_index());
  autopilot_.run();
  pruning_.run();
}

void Consensus::on_raft_status(const raft::Status& before, const raft::Status& now) {
  if (before.leader != now.leader || before.term != now.term) {
    followers_.forget();
    pace_.forget();
    if (planted(Bug::ChangeForgottenWithItsLeader)) changes_.fail_all();
    if (now.leader != kNoMember && now.leader != options_.raft.id) {
      logger_.info("following leader {} in term {}", now.leader, now.term);
    }
  }
  if (before.leader != now.leader) seeds_->set_serving(now.leader != kNoMember);
  const bool leads = now.role == raft::Role::Leader;
  if (leads && before.role != now.role && now.term.value != invited_in_.value + 1) ++unplanned_elections_;
  if (!leads) pruning_.on_leadership_lost();
  if (now.leader != kNoMember) gate_->on_leader();
  if (before.role != raft::Role::Leader && now.role == raft::Role::Leader) leader_stats_.restart(loop_.now());
  transfer_.on_raft_status(before, now);
  proposals_.on_raft_status(before, now);
  if (options_.observer != nullptr) options_.observer->raft_status(now);
  state_.post(&StatePort::on_raft_status, now);
  if (before.leader == now.leader && before.term == now.term) return;
  if (now.leader != kNoMember) leader_calls_.end_before(now.term);
  // This follows the end of the calls, so that their failures do not count against the new leader.
  progress_.forget_leader();
}

// ---- Members ------------------------------------------------------------------------------------

void Consensus::on_configuration(const raft::Configuration& configuration) {
  options_.on_configuration(configuration);
  publisher_.on_configuration();
  if (configuration.members.size() > 1) pace_.start();
  update_peers();
  clock_.set_members(configuration);
  if (options_.observer != nullptr) options_.observer->configuration(configuration);
  state_.post(&StatePort::on_configuration, configuration);
}

// Connections are refused only to members that a committed configuration has removed. A removal that is only in this
// member's log may be rolled back. Then the removed member may become leader, and must connect to this member to roll
// it back (scenario AnUncommittedRemovalDoesNotBlockTheMember).
void Consensus::update_peers() {
  const raft::Raft& raft = driver_.raft();
  peers_await_commit_ = !raft.configuration_committed();
  // A joining member has no configuration until a known member sends it.
  const raft::Configuration& in_force = raft.configuration();
  const raft::Configuration& certain = raft.committed_configuration();
  std::vector<peer::PeerRecord> known = in_force.members.empty() ? options_.known_peers : peer_records(in_force);
  // A member that is being removed stays connected: the removal may be rolled back, the member votes in a joint
  // configuration, and it may be the leader that replies to the change.
  for (peer::PeerRecord& leaving : peer_records(certain)) {
    if (in_force.find(leaving.id) == nullptr) known.push_back(std::move(leaving));
  }
  std::vector<MemberId> removed = certain.removed;
  std::erase_if(removed, [&](MemberId id) { return certain.find(id) != nullptr; });
  peers_->set_members(std::move(known), removed);
}

// Core M7. A member learns of its removal from its own log, or from other members when it connects to them.
void Consensus::check_removal() {
  const raft::Configuration& certain = driver_.raft().committed_configuration();
  const MemberId self = options_.raft.id;
  if (certain.find(self) == nullptr && std::ranges::binary_search(certain.removed, self)) on_removed();
}

void Consensus::on_removed() {
  if (planted(Bug::RemovedMemberKeepsRunning)) return;
  if (when_removed_) loop_.post(std::exchange(when_removed_, Task()));
}

// ---- Calls of the state machine -----------------------------------------------------------------

void Consensus::read_index(Function<void(Result<raft::Index>)> done) {
  if (driver_.is_leader()) return driver_.confirm_leadership(std::move(done));
  call_leader(CallKind::ReadIndex, peer::Priority::Control, Blob(""), options_.raft.election,
              [done = std::move(done)](Result<Blob> reply) mutable {
                if (!reply) return done(std::unexpected(std::move(reply.error())));
                done(decode_index(reply->view()));
              });
}

void Consensus::leader_stats(Function<void(std::optional<StateStats::Leader>)> done) {
  if (!driver_.is_leader()) return done(std::nullopt);
  done(leader_stats_.report(loop_.now(), driver_.raft().configuration(), driver_.raft().progress()));
}

void Consensus::clocks(Function<void(ClockReport)> done) {
  ClockReport report = clock_.report(loop_.now(), loop_.wall());
  for (const raft::Member& member : configuration().members) {
    const bool is_stalled = member.id == driver_.self() ? progress_.progress().disk_hangs
                                                        : followers_.of(member.id).unacknowledged >= kStallLimit;
    if (is_stalled) report.stalled.push_back(member.id);
  }
  done(std::move(report));
}

Duration Consensus::clock_error() const {
  const Instant now = loop_.now();
  const WallTime own = loop_.wall();
  return milliseconds(driver_.is_leader() ? clock_.own_error_ms(now, own) : clock_.reported_error_ms(now, own));
}

void Consensus::measure(env::MetricPage& page) const {
  using enum env::MetricKind;
  constexpr env::Metric kDiskWait{"witan_disk_wait_seconds", Gauge, "Age of the unfinished write of the log."};
  constexpr env::Metric kDurable{"witan_disk_durable_index", Gauge, "The last entry on the disk of this member."};
  constexpr env::Metric kFollowerWait{
      "witan_follower_wait_seconds", Gauge,
      "On the leader: the time for which entries have waited without an acknowledgement of a member."};
  constexpr env::Metric kSpare{"witan_member_is_spare", Gauge, "1 while this member waits to replace a voter."};
  constexpr env::Metric kStampsAhead{
      "witan_timestamps_ahead_seconds", Gauge,
      "On the leader: how far the times of new writes are ahead of the members' clocks."};
  constexpr env::Metric kElections{"witan_unplanned_elections_total", Counter,
                                   "Elections that this member has won without a hand-over by the former leader."};
  const auto in_seconds = [](Duration span) { return std::chrono::duration<double>(span).count(); };
  page.add(kElections, static_cast<double>(unplanned_elections_));
  if (seeds_) seeds_->measure(page);
  progress_.measure(page);
  if (driver_.is_leader()) {
    page.add(kStampsAhead, static_cast<double>(clock_.stamps_ahead_ms(loop_.now(), loop_.wall())) / 1000);
  }
  page.add(kDiskWait, in_seconds(log_.busy_for()));
  page.add(kDurable, static_cast<double>(driver_.raft().durable_index().value));
  for (const MemberInfo& member : list_members(configuration())) {
    if (member.id == driver_.self()) {
      page.add(kSpare, member.is_spare ? 1 : 0);
    } else if (driver_.is_leader()) {
      page.add(kFollowerWait, in_seconds(followers_.of(member.id).unacknowledged),
               fmt::format(R"(member="{:x}")", member.id.value));
    }
  }
  // Each member reports all zones, so that the zone of a dead member is known, too.
  constexpr env::Metric kZone{"witan_member_zone", Gauge, "1 for each member that has a zone, by member and zone."};
  for (const raft::Member& member : configuration().members) {
    const std::string zone = env::label_value(record_of(member).wishes.zone);
    if (!zone.empty()) page.add(kZone, 1, fmt::format(R"(member="{:x}",zone="{}")", member.id.value, zone));
  }
}

void Consensus::applied(raft::Index index, WallTime stamp) {
  clock_.applied(stamp, loop_.now());
  changes_.applied(index);
  check_removal();
  if (peers_await_commit_ && driver_.raft().configuration_committed()) update_peers();
  driver_.feed(raft::Applied{index});
}

void Consensus::unless_directory_is_lost(Task task) {
  log_.check_for_loss([this, task = std::move(task)]() mutable {
    if (!log_.is_lost()) task();
  });
}

void Consensus::compact(raft::Index index) {
  if (const auto needed = snapshots_.needed_after(loop_.now())) index = std::min(index, *needed);
  driver_.feed(raft::Compact{index});
  log_.compact(index);
}

// The state in memory is whole, so a new snapshot lets other members catch up without the damaged file. The warning
// lasts, because the log may keep its damage, and the disk may lose more.
void Consensus::on_unreadable_file(const Error& error) {
  const bool is_damage = (error.code == Code::Corrupt || error.code == Code::Io) && !log_.is_lost();
  if (!is_damage || error.message == last_damage_) return;
  last_damage_ = error.message;
  damage_.raise("this member serves from its memory, but its next start may fail: {}", error.message);
  state_.post(&StatePort::snapshot_soon);
}

// ---- Other members ------------------------------------------------------------------------------

void Consensus::call(MemberId to, CallKind kind, peer::Priority priority, Blob payload, Duration timeout,
                     Function<void(Result<Blob>)> done) {
  done = leader_calls_.track(kind, driver_.status().term, std::move(done));
  peers_->call(to, {static_cast<uint8_t>(kind), priority, std::move(payload)}, timeout,
               [done = std::move(done)](peer::CallResult result) mutable {
                 if (result) return done(std::move(*result));
                 done(fail(result.error().sent ? Code::Unknown : Code::NotLeader, std::move(result.error().message)));
               });
}

void Consensus::call_leader(CallKind kind, peer::Priority priority, Blob payload, Duration timeout,
                            Function<void(Result<Blob>)> done) {
  const MemberId leader = driver_.status().leader;
  if (leader == kNoMember || leader == options_.raft.id) return done(fail(Code::NotLeader, "there is no leader now"));
  call(leader, kind, priority, std::move(payload), timeout, std::move(done));
}

void Consensus::on_call(MemberId from, peer::Call call, peer::Responder respond) {
  const auto kind = static_cast<CallKind>(call.kind);
  constexpr CallKind kOpenCalls[] = {CallKind::AskMembers, CallKind::Join, CallKind::Whereabouts, CallKind::Admit};
  if (from == kNoMember && std::ranges::count(kOpenCalls, kind) == 0) {
    return respond(encode_refusal(Error{Code::Refused, "only members may send this call"}));
  }
  switch (kind) {
    case CallKind::Forward: return appender_.answer_forward(call, std::move(respond));
    case CallKind::LogEnd: return appender_.answer_log_end(call, std::move(respond));
    case CallKind::ChangeMembers: return membership_.answer_change(call, std::move(respond));
    case CallKind::Publish: return membership_.answer_publish(from, call, std::move(respond));
    case CallKind::AskMembers: return membership_.answer_members(from, std::move(respond));
    case CallKind::Join: return membership_.answer_join(from, call, std::move(respond));
    case CallKind::Admit: return admissions_.answer(from, call, std::move(respond));
    case CallKind::Whereabouts:
      seeds_->on_call(call);
      return finder_->answer(call, seeds_->served(), std::move(respond));
    case CallKind::Pace: return respond(encode_pace(pace_.own()));
    case CallKind::Report:
      if (reporter_) return reporter_(std::move(respond));
      return respond(encode_refusal(Error{Code::Refused, "this member makes no reports"}));
    case CallKind::TokenUses:
      if (token_uses_) return respond(token_uses_(from, call.payload.view()));
      return respond(encode_refusal(Error{Code::Refused, "this member has no simple tokens"}));
    case CallKind::ReadIndex:
      return driver_.confirm_leadership([respond = std::move(respond)](Result<raft::Index> index) mutable {
        respond(index ? encode_index(*index) : encode_refusal(index.error()));
      });
    default: return state_.post(&StatePort::on_call, from, std::move(call), std::move(respond));
  }
}

// The clock is read before the message, because a vote may make this member leader, which then must know the clocks of
// a majority.
void Consensus::on_message(raft::Envelope envelope) {
  clock_.heard(envelope.from, envelope.clock, loop_.now(), loop_.wall());
  if (envelope.report.knows_clocks) clock_.heard_error(envelope.clock, envelope.report.clock_error_ms, loop_.now());
  const raft::Levels levels = envelope.levels;
  levels_.heard(envelope.from, levels.limit, loop_.now());
  // Posted before the entries that this message commits, so that they are applied as the sender applies them.
  if (levels.first > first_level_heard_) {
    first_level_heard_ = levels.first;
    state_.post(&StatePort::on_first_level, levels.first);
  }
  progress_.on_report(envelope.from, envelope.report);
  // Two unfit members would otherwise hand the leadership back and forth.
  if (progress_.is_unfit() && std::holds_alternative<raft::TimeoutNow>(envelope.message)) return;
  if (std::holds_alternative<raft::TimeoutNow>(envelope.message)) invited_in_ = driver_.status().term;
  gate_->receive(std::move(envelope));
}

void Consensus::on_unreachable(MemberId to) {
  driver_.feed(raft::Unreachable{to});
  if (peers_->is_down(to)) driver_.feed(raft::PeerDown{to});
}

std::unique_ptr<peer::SnapshotSink> Consensus::on_snapshot(MemberId from, raft::Term term, raft::SnapshotMeta meta,
                                                           uint64_t size) {
  // Checked before the snapshot is stored, because a restart would load it (core M8, M10).
  if (meta.term > term || !driver_.raft().is_plausible(term) || log_.is_lost()) return nullptr;
  if (driver_.raft().contradicts(meta)) {
    snapshot_received(from, term, std::move(meta));  // stops this member if the sender is its leader
    return nullptr;
  }
  progress_.on_snapshot();
  return snapshots_.receive(from, term, std::move(meta), size);
}

void Consensus::snapshot_received(MemberId from, raft::Term term, raft::SnapshotMeta meta) {
  driver_.feed(raft::SnapshotReceived{from, term, std::move(meta)});
}

}  // namespace witan::node
