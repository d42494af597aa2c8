#include "core/node/state/lessor.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <utility>

#include "core/node/state/read_queue.h"
#include "foundation/base/planted.h"

namespace witan::node {
namespace {

// Limits of one batch of expiries, so that a burst does not delay healthy clients (core L7).
constexpr size_t kExpiriesAtOnce = 1000;
constexpr size_t kExpiredKeysAtOnce = 5000;  // approximate; they take 10 ms
constexpr Duration kBatchInterval = milliseconds(50);
constexpr Duration kBusyInterval = milliseconds(10);  // while leases are overdue
constexpr size_t kCheckpointsAtOnce = 1000;
// An expiry that failed when it was applied would fail again while the alarm is active.
constexpr Duration kRetryInterval = seconds(10);

NotApplied no_leader(const Error& error) {
  return NotApplied{error.code == Code::Unknown ? Refusal::Timeout : Refusal::NoLeader, error.message};
}

}  // namespace

Lessor::Lessor(env::Loop& loop, Duration election, Duration session_allowance, ReadQueue& reads, Logger logger)
    : loop_(loop), election_(election), reads_(reads), logger_(std::move(logger)), deadlines_(session_allowance) {}

Lessor::~Lessor() { loop_.cancel(timer_); }

// ---- Renewals -----------------------------------------------------------------------------------

void Lessor::Report::settle(size_t position, int64_t ttl_ms) {
  ttls[position] = ttl_ms;
  --missing;
  if (missing == 0 && done) std::exchange(done, nullptr)(std::move(ttls));
}

void Lessor::Report::fail(const NotApplied& why) {
  if (done) std::exchange(done, nullptr)(std::unexpected(why));
}

void Lessor::renew(LeaseName lease, Function<void(Answer<LeaseRenewal>)> done) {
  renew(std::vector{lease}, [done = std::move(done)](Answer<std::vector<int64_t>> ttls) mutable {
    if (!ttls) return done(std::unexpected(std::move(ttls.error())));
    done(LeaseRenewal{ttls->front()});
  });
}

void Lessor::renew(std::vector<LeaseName> leases, Function<void(Answer<std::vector<int64_t>>)> done) {
  if (leases.empty()) return done(std::vector<int64_t>());
  if (stopped_) return done(std::unexpected(NotApplied{Refusal::Stopping, "the member is stopping"}));
  const size_t count = leases.size();
  waiting_.push_back(std::make_shared<Report>(std::move(leases), std::vector<int64_t>(count), count, std::move(done)));
  flush_later_.schedule();
}

void Lessor::flush() {
  std::vector<ReportPtr> batch = std::exchange(waiting_, {});
  if (batch.empty()) return;
  if (deadlines_.leading()) {
    renew_as_leader(std::move(batch));
  } else {
    renew_at_leader(std::move(batch));
  }
}

// Core L2: the confirmation begins after the renewals arrived, and the reply waits until the state has reached the
// confirmed index.
void Lessor::renew_as_leader(std::vector<ReportPtr> batch) {
  const auto arrival = unconfirmed_.insert(loop_.now());
  reads_.confirm([this, arrival, batch = std::move(batch)](Answer<raft::Index> confirmed) {
    unconfirmed_.erase(arrival);
    const Instant now = loop_.now();
    for (const ReportPtr& report : batch) {
      if (!confirmed) {
        report->fail(confirmed.error());
      } else if (!deadlines_.leading()) {
        report->fail({Refusal::NoLeader, "the leader changed"});
      } else {
        for (size_t i = 0; i < report->leases.size(); ++i) renew_or_hold(now, report, i);
      }
    }
    reset_checkpoints();
    rearm();
  });
}

void Lessor::renew_or_hold(Instant now, const ReportPtr& report, size_t position) {
  const auto [id, kind] = report->leases[position];
  switch (deadlines_.renew(now, id, kind)) {
    case LeaseDeadlines::Renewal::Renewed: {
      const auto time = deadlines_.time_of(now, id, kind);
      return report->settle(position, time ? time->ttl_ms : 0);
    }
    case LeaseDeadlines::Renewal::NotFound: return report->settle(position, 0);
    case LeaseDeadlines::Renewal::NeedsReset:
      if (!undecided_.contains(id)) resets_.push_back(id);
      if (resets_.size() == kCheckpointsAtOnce) reset_checkpoints();  // a command has a limited number of items
      [[fallthrough]];
    case LeaseDeadlines::Renewal::Closing: undecided_.emplace(id, Renewal{report, position});
  }
}

void Lessor::reset_checkpoints() {
  if (resets_.empty()) return;
  std::vector<store::LeaseId> ids = std::exchange(resets_, {});
  store::LeaseCheckpoint reset;
  for (const store::LeaseId id : ids) reset.items.push_back({id, 0});
  consensus_->post(&ConsensusPort::propose_in, term_,
                   store::encode(store::Command{.header = {}, .body = std::move(reset)}),
                   [this, ids = std::move(ids)](raft::ProposeResult result) {
                     if (result) return;
                     logger_.warn("leases cannot be renewed: {}", result.error().message);
                     for (const store::LeaseId id : ids) fail_undecided(id);
                   });
}

// Fails the renewals that wait for a reset which was not appended. The next renewal proposes the reset again.
void Lessor::fail_undecided(store::LeaseId id) {
  std::vector<Renewal> waited;
  const auto [begin, end] = undecided_.equal_range(id);
  for (auto it = begin; it != end; ++it) waited.push_back(std::move(it->second));
  undecided_.erase(begin, end);
  for (Renewal& renewal : waited) {
    renewal.report->fail({Refusal::NoLeader, "the leader could not log the renewal"});
  }
}

void Lessor::renew_at_leader(std::vector<ReportPtr> batch) {
  std::vector<LeaseName> names;
  for (const ReportPtr& report : batch) names.insert(names.end(), report->leases.begin(), report->leases.end());
  auto on_reply = [batch = std::move(batch), count = names.size()](Result<Blob> reply) {
    Result<std::vector<int64_t>> ttls = reply ? decode_ttls(reply->view()) : std::unexpected(std::move(reply.error()));
    if (ttls && ttls->size() != count) ttls = fail(Code::Corrupt, "the leader's reply does not match the renewals");
    size_t next = 0;
    for (const ReportPtr& report : batch) {
      if (!ttls) {
        report->fail(no_leader(ttls.error()));
        continue;
      }
      for (size_t i = 0; i < report->leases.size(); ++i) report->settle(i, (*ttls)[next++]);
    }
  };
  consensus_->post(&ConsensusPort::call_leader, CallKind::RenewLeases, peer::Priority::Control, encode_renewals(names),
                   election_ * 2, std::move(on_reply));
}

void Lessor::answer_renewals(peer::Call call, peer::Responder respond) {
  auto names = decode_renewals(call.payload.view());
  if (!names) return respond(encode_refusal(names.error()));
  if (!deadlines_.leading()) {
    return respond(encode_refusal(Error{Code::NotLeader, "the called member is not the leader"}));
  }
  renew(std::move(*names), [respond = std::move(respond)](Answer<std::vector<int64_t>> ttls) mutable {
    respond(ttls ? encode_ttls(*ttls) : encode_refusal(Error{Code::NotLeader, "leadership was not confirmed"}));
  });
}

// ---- Remaining time -----------------------------------------------------------------------------

void Lessor::time(LeaseName lease, Function<void(Answer<LeaseTime>)> done) {
  if (deadlines_.leading()) return time_as_leader(lease, std::move(done));
  consensus_->post(&ConsensusPort::call_leader, CallKind::LeaseTime, peer::Priority::Control, encode_renewals({lease}),
                   election_ * 2, [done = std::move(done)](Result<Blob> reply) mutable {
                     Result<LeaseTime> time =
                         reply ? decode_lease_time(reply->view()) : std::unexpected(std::move(reply.error()));
                     if (!time) return done(std::unexpected(no_leader(time.error())));
                     done(std::move(*time));
                   });
}

void Lessor::time_as_leader(LeaseName lease, Function<void(Answer<LeaseTime>)> done) {
  reads_.confirm([this, lease, done = std::move(done)](Answer<raft::Index> confirmed) mutable {
    if (!confirmed) return done(std::unexpected(std::move(confirmed.error())));
    if (!deadlines_.leading()) return done(std::unexpected(NotApplied{Refusal::NoLeader, "the leader changed"}));
    const auto time = deadlines_.time_of(loop_.now(), lease.id, lease.kind);
    if (!time) return done(LeaseTime{});
    done(LeaseTime{.found = true, .granted_ms = time->ttl_ms, .remaining_ms = time->remaining_ms, .keys = {}});
  });
}

void Lessor::answer_time(peer::Call call, peer::Responder respond) {
  const auto names = decode_renewals(call.payload.view());
  if (!names || names->size() != 1) {
    return respond(encode_refusal(Error{Code::Invalid, "the call must contain exactly one lease"}));
  }
  if (!deadlines_.leading()) {
    return respond(encode_refusal(Error{Code::NotLeader, "the called member is not the leader"}));
  }
  time_as_leader((*names)[0], [respond = std::move(respond)](Answer<LeaseTime> time) mutable {
    respond(time ? encode_lease_time(*time) : encode_refusal(Error{Code::NotLeader, time.error().message}));
  });
}

// ---- Leading ------------------------------------------------------------------------------------

void Lessor::lead(raft::Term term, const store::Store& store) {
  term_ = term;
  std::vector<LeaseDeadlines::GrantedLease> known;
  std::optional<store::LeaseId> after;
  // Core B6: a lease without a deadline can neither be renewed nor expire.
  while (!store.restore().plan.holds_writes()) {
    const std::vector<store::LeaseInfo> some = store.leases(after, 1000);
    if (some.empty()) break;
    for (const store::LeaseInfo& lease : some)
      known.push_back({lease.id, lease.kind, lease.ttl_ms, lease.remaining_ms, lease.generation});
    after = some.back().id;
  }
  deadlines_.lead(loop_.now(), election_, known);
  rearm();
}

void Lessor::stop_leading() {
  if (!planted(Bug::LeaseRevokedByDeposedLeader)) deadlines_.stop_leading();
  resets_.clear();
  for (auto& [id, renewal] : std::exchange(undecided_, {})) {
    renewal.report->fail({Refusal::NoLeader, "the leader changed"});
  }
}

void Lessor::granted(const store::LeaseInfo& lease) {
  deadlines_.granted(loop_.now(), {lease.id, lease.kind, lease.ttl_ms, 0, lease.generation});
  retry_undecided(lease.id);
  rearm();
}

void Lessor::ended(store::LeaseId id) {
  deadlines_.ended(id);
  const auto [begin, end] = undecided_.equal_range(id);
  for (auto it = begin; it != end; ++it) it->second.report->settle(it->second.position, 0);
  undecided_.erase(begin, end);
}

// Retries the end later, because the alarm that prevented it may be cleared, and because no other event ends the lease.
void Lessor::end_failed(const store::LeaseRevoke& end, raft::Term term) {
  if (!deadlines_.leading() || term != term_) return;
  deadlines_.not_ended(end, loop_.now() + kRetryInterval);
  retry_undecided(end.id);
  rearm();
}

void Lessor::checkpointed(store::LeaseId id, int64_t remaining_ms) {
  deadlines_.checkpointed(id, remaining_ms);
  if (remaining_ms == 0) retry_undecided(id);
}

void Lessor::retry_undecided(store::LeaseId id) {
  std::vector<Renewal> again;
  const auto [begin, end] = undecided_.equal_range(id);
  for (auto it = begin; it != end; ++it) again.push_back(std::move(it->second));
  undecided_.erase(begin, end);
  for (Renewal& renewal : again) renew_or_hold(loop_.now(), renewal.report, renewal.position);
  reset_checkpoints();
}

void Lessor::rearm() {
  if (!deadlines_.leading() || timer_ != 0) return;
  const Instant next = deadlines_.next_deadline();
  if (next == Instant::never()) return;
  // A fixed interval costs less than a new timer for every renewal.
  const Instant now = loop_.now();
  const Instant due = next <= now ? now + kBusyInterval : std::clamp(next, now + kBatchInterval, now + seconds(1));
  timer_ = loop_.call_at(due, [this, due] {
    timer_ = 0;
    on_timer(due);
  });
}

// A renewal counts from its arrival (core L7). If the timer is late, the loop was busy, and renewals may wait for the
// loop.
void Lessor::on_timer(Instant due) {
  if (!deadlines_.leading()) return;
  flush();
  if (deadlines_.closing() == 0) propose_ends(unconfirmed_.empty() ? due : std::min(due, *unconfirmed_.begin()));
  const Instant now = loop_.now();
  if (now >= next_checkpoints_) {
    auto items = deadlines_.take_checkpoints(now, kCheckpointsAtOnce);
    if (!items.empty()) {
      next_checkpoints_ = now + kBatchInterval * std::ssize(items) / int64_t{kCheckpointsAtOnce};
      consensus_->post(&ConsensusPort::propose_checkpoint, term_, store::LeaseCheckpoint{std::move(items)});
    }
  }
  rearm();
}

void Lessor::propose_ends(Instant time) {
  std::vector<store::LeaseRevoke> ends;
  std::vector<Blob> commands;
  size_t keys = 0;
  for (const store::LeaseRevoke& end : deadlines_.take_expired(time, kExpiriesAtOnce)) {
    if (keys >= kExpiredKeysAtOnce) {
      deadlines_.not_ended(end, Instant());
      continue;
    }
    keys += keys_of_(end.id);
    ends.push_back(end);
    commands.push_back(store::encode(store::Command{.header = {}, .body = end}));
  }
  if (ends.empty()) return;
  if (planted(Bug::LeaseRevokedByDeposedLeader)) {
    for (Blob& command : commands)
      consensus_->post(&ConsensusPort::propose, std::vector{Proposal{0, std::move(command)}});
    return;
  }
  auto on_result = [this, ends = std::move(ends)](raft::ProposeResult result) {
    if (result) return;
    for (const store::LeaseRevoke& end : ends) {
      deadlines_.not_ended(end, loop_.now());
      retry_undecided(end.id);
    }
    rearm();  // these deadlines have passed, and may be the only ones
  };
  consensus_->post(&ConsensusPort::propose_all_in, term_, std::move(commands), std::move(on_result));
}

void Lessor::stop() {
  stopped_ = true;
  for (const ReportPtr& report : std::exchange(waiting_, {})) {
    report->fail({Refusal::Stopping, "the member is stopping"});
  }
  stop_leading();
  loop_.cancel(std::exchange(timer_, 0));
}

}  // namespace witan::node
