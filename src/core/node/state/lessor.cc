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
constexpr size_t kExpiriesAtOnce = 200;
constexpr size_t kExpiredKeysAtOnce = 5000;  // approximate; they take 10 ms
constexpr Duration kBatchInterval = milliseconds(50);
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

void Lessor::renew(LeaseName lease, Function<void(Answer<LeaseRenewal>)> done) {
  queue(Renewal{lease, [done = std::move(done)](Answer<int64_t> ttl_ms) mutable {
                  if (!ttl_ms) return done(std::unexpected(std::move(ttl_ms.error())));
                  done(LeaseRenewal{*ttl_ms});
                }});
}

void Lessor::renew(std::vector<LeaseName> leases, Function<void(Answer<std::vector<int64_t>>)> done) {
  if (leases.empty()) return done(std::vector<int64_t>());
  struct Report {
    std::vector<int64_t> ttls;
    size_t missing;
    std::optional<NotApplied> failed;
    Function<void(Answer<std::vector<int64_t>>)> done;
  };
  auto report = std::make_shared<Report>(
      Report{std::vector<int64_t>(leases.size()), leases.size(), std::nullopt, std::move(done)});
  for (size_t i = 0; i < leases.size(); ++i) {
    queue(Renewal{leases[i], [report, i](Answer<int64_t> ttl_ms) {
                    if (ttl_ms) {
                      report->ttls[i] = *ttl_ms;
                    } else {
                      report->failed = std::move(ttl_ms.error());
                    }
                    if (--report->missing > 0) return;
                    if (report->failed) return report->done(std::unexpected(std::move(*report->failed)));
                    report->done(std::move(report->ttls));
                  }});
  }
}

void Lessor::queue(Renewal renewal) {
  if (stopped_) return renewal.done(std::unexpected(NotApplied{Refusal::Stopping, "the member is stopping"}));
  waiting_.push_back(std::move(renewal));
  flush_later_.schedule();
}

void Lessor::flush() {
  std::vector<Renewal> batch = std::exchange(waiting_, {});
  if (batch.empty()) return;
  if (deadlines_.leading()) {
    renew_as_leader(std::move(batch));
  } else {
    renew_at_leader(std::move(batch));
  }
}

// Core L2: the confirmation begins after the renewals arrived, and the reply waits until the state has reached the
// confirmed index.
void Lessor::renew_as_leader(std::vector<Renewal> batch) {
  reads_.confirm([this, batch = std::move(batch)](Answer<raft::Index> confirmed) mutable {
    for (Renewal& renewal : batch) {
      if (!confirmed) {
        renewal.done(std::unexpected(confirmed.error()));
      } else if (!deadlines_.leading()) {
        renewal.done(std::unexpected(NotApplied{Refusal::NoLeader, "the leader changed"}));
      } else {
        renew_or_hold(std::move(renewal));
      }
    }
    reset_checkpoints();
    rearm();
  });
}

void Lessor::renew_or_hold(Renewal renewal) {
  const store::LeaseId id = renewal.lease.id;
  switch (deadlines_.renew(loop_.now(), id, renewal.lease.kind)) {
    case LeaseDeadlines::Renewal::Renewed: {
      const auto time = deadlines_.time_of(loop_.now(), id, renewal.lease.kind);
      return renewal.done(time ? time->ttl_ms : 0);
    }
    case LeaseDeadlines::Renewal::NotFound: return renewal.done(0);
    case LeaseDeadlines::Renewal::NeedsReset:
      if (!undecided_.contains(id)) resets_.push_back(id);
      if (resets_.size() == kCheckpointsAtOnce) reset_checkpoints();  // a command has a limited number of items
      [[fallthrough]];
    case LeaseDeadlines::Renewal::Closing: undecided_.emplace(id, std::move(renewal));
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
    renewal.done(std::unexpected(NotApplied{Refusal::NoLeader, "the leader could not log the renewal"}));
  }
}

void Lessor::renew_at_leader(std::vector<Renewal> batch) {
  std::vector<LeaseName> names;
  names.reserve(batch.size());
  for (const Renewal& renewal : batch) names.push_back(renewal.lease);
  consensus_->post(&ConsensusPort::call_leader, CallKind::RenewLeases, peer::Priority::Control, encode_renewals(names),
                   election_ * 2, [batch = std::move(batch)](Result<Blob> reply) mutable {
                     Result<std::vector<int64_t>> ttls =
                         reply ? decode_ttls(reply->view()) : std::unexpected(std::move(reply.error()));
                     if (ttls && ttls->size() != batch.size())
                       ttls = fail(Code::Corrupt, "the leader's reply does not match the renewals");
                     for (size_t i = 0; i < batch.size(); ++i) {
                       if (ttls) {
                         batch[i].done((*ttls)[i]);
                       } else {
                         batch[i].done(std::unexpected(no_leader(ttls.error())));
                       }
                     }
                   });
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
  for (;;) {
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
    renewal.done(std::unexpected(NotApplied{Refusal::NoLeader, "the leader changed"}));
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
  for (auto it = begin; it != end; ++it) it->second.done(0);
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
  for (Renewal& renewal : again) renew_or_hold(std::move(renewal));
  reset_checkpoints();
}

void Lessor::rearm() {
  if (!deadlines_.leading() || timer_ != 0) return;
  const Instant next = deadlines_.next_deadline();
  if (next == Instant::never()) return;
  // A fixed interval costs less than a new timer for every renewal.
  timer_ = loop_.call_at(std::max(loop_.now() + kBatchInterval, std::min(next, loop_.now() + seconds(1))), [this] {
    timer_ = 0;
    on_timer();
  });
}

void Lessor::on_timer() {
  if (!deadlines_.leading()) return;
  const Instant now = loop_.now();
  size_t keys = 0;
  for (size_t n = 0; n < kExpiriesAtOnce && keys < kExpiredKeysAtOnce; ++n) {
    const std::vector<store::LeaseRevoke> end = deadlines_.take_expired(now, 1);
    if (end.empty()) break;
    keys += keys_of_(end.front().id);
    propose_end(end.front());
  }
  auto items = deadlines_.take_checkpoints(now, kCheckpointsAtOnce);
  if (!items.empty()) {
    consensus_->post(&ConsensusPort::propose_checkpoint, term_, store::LeaseCheckpoint{std::move(items)});
  }
  rearm();
}

void Lessor::propose_end(const store::LeaseRevoke& end) {
  Blob command = store::encode(store::Command{.header = {}, .body = end});
  if (planted(Bug::LeaseRevokedByDeposedLeader)) {
    return consensus_->post(&ConsensusPort::propose, std::vector{Proposal{0, std::move(command)}});
  }
  consensus_->post(&ConsensusPort::propose_in, term_, std::move(command), [this, end](raft::ProposeResult result) {
    if (result) return;
    deadlines_.not_ended(end, loop_.now());
    retry_undecided(end.id);
    rearm();  // the lease's deadline has passed, and may be the only one
  });
}

void Lessor::stop() {
  stopped_ = true;
  for (Renewal& renewal : std::exchange(waiting_, {})) {
    renewal.done(std::unexpected(NotApplied{Refusal::Stopping, "the member is stopping"}));
  }
  stop_leading();
  loop_.cancel(std::exchange(timer_, 0));
}

}  // namespace witan::node
