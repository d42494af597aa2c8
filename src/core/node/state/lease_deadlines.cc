#include "core/node/state/lease_deadlines.h"

#include <algorithm>

namespace witan::node {

namespace {
// Shorter remaining times get no checkpoint at half time, because it would cost more than it protects.
constexpr int64_t kShortestCheckpointMs = 5'000;
// The checkpoint of a lease without remaining time, because 0 means the full TTL.
constexpr int64_t kUsedUpMs = 1;
// Entries of renewed leases that one call moves, in about a millisecond.
constexpr size_t kMovesAtOnce = 4096;

int64_t to_ms(Duration d) { return std::chrono::duration_cast<std::chrono::milliseconds>(d).count(); }

// TTLs can be up to 9e9 seconds, which an Instant in nanoseconds cannot represent. Such a lease never expires.
Instant after(Instant now, int64_t ms) {
  constexpr int64_t kForeverMs = int64_t{100} * 365 * 24 * 3600 * 1000;
  return ms >= kForeverMs ? Instant::never() : now + milliseconds(ms);
}

// All sessions are due at the same instants, so that they share log entries.
Instant next_full_second(Instant time) { return time + (seconds(1) - Duration(time.ns) % seconds(1)); }
}  // namespace

Instant LeaseDeadlines::checkpoint_time(const Lease& lease) const {
  const int64_t basis = lease.checkpoint_ms > 0 ? lease.checkpoint_ms : lease.ttl_ms;
  if (lease.resetting || lease.expires == Instant::never() || basis == kUsedUpMs) return Instant::never();
  const Instant from = lease.counted_from;
  if (lease.kind == store::LeaseKind::Consul) return next_full_second(from);
  const Instant half = basis / 2 < kShortestCheckpointMs ? Instant::never() : expiry(from, lease, basis / 2);
  if (!lease.inherited) return half;
  return std::min(half, from + std::max<Duration>(from - leading_since_, seconds(1)));
}

Instant LeaseDeadlines::expiry(Instant now, const Lease& lease, int64_t ms) const {
  const Instant at = after(now, ms);
  return lease.kind == store::LeaseKind::ZooKeeper && at != Instant::never() ? at + allowance_ : at;
}

void LeaseDeadlines::move_entry(Deadlines& deadlines, store::LeaseId id, Instant& entry, Instant to) {
  if (entry != Instant::never()) deadlines.erase({entry, id});
  entry = to;
  if (entry != Instant::never()) deadlines.emplace(entry, id);
}

void LeaseDeadlines::schedule(store::LeaseId id, Lease& lease, Instant expires) {
  lease.expires = expires;
  lease.checkpoint_at = checkpoint_time(lease);
  if (lease.expires < lease.expiry_entry) move_entry(expiries_, id, lease.expiry_entry, lease.expires);
  if (lease.checkpoint_at < lease.checkpoint_entry) {
    move_entry(checkpoints_, id, lease.checkpoint_entry, lease.checkpoint_at);
  }
}

void LeaseDeadlines::unschedule(store::LeaseId id, Lease& lease) {
  move_entry(expiries_, id, lease.expiry_entry, Instant::never());
  move_entry(checkpoints_, id, lease.checkpoint_entry, Instant::never());
}

void LeaseDeadlines::lead(Instant now, Duration grace, const std::vector<GrantedLease>& leases) {
  stop_leading();
  leading_ = true;
  leading_since_ = now;
  grace_ = grace;
  leases_.reserve(leases.size());
  for (const GrantedLease& known : leases) {
    const int64_t remaining = known.checkpoint_ms > 0 ? known.checkpoint_ms : known.ttl_ms;
    Lease& lease = leases_[known.id];
    lease = Lease{.kind = known.kind,
                  .ttl_ms = known.ttl_ms,
                  .checkpoint_ms = known.checkpoint_ms,
                  .generation = known.generation,
                  .expires = {},
                  .counted_from = now,
                  .checkpoint_at = {},
                  .inherited = true,
                  .closing = false};
    schedule(known.id, lease, expiry(now + grace, lease, remaining));
  }
}

void LeaseDeadlines::stop_leading() {
  leading_ = false;
  leases_.clear();
  closing_ = 0;
  expiries_.clear();
  checkpoints_.clear();
}

void LeaseDeadlines::granted(Instant now, const GrantedLease& known) {
  if (!leading_) return;
  Lease& lease = leases_[known.id];
  unschedule(known.id, lease);
  if (lease.closing) --closing_;
  lease = Lease{.kind = known.kind,
                .ttl_ms = known.ttl_ms,
                .checkpoint_ms = 0,
                .generation = known.generation,
                .expires = {},
                .counted_from = now,
                .checkpoint_at = {},
                .closing = false};
  schedule(known.id, lease, expiry(now, lease, known.ttl_ms));
}

void LeaseDeadlines::ended(store::LeaseId id) {
  const auto it = leases_.find(id);
  if (it == leases_.end()) return;
  unschedule(id, it->second);
  if (it->second.closing) --closing_;
  leases_.erase(it);
}

void LeaseDeadlines::checkpointed(store::LeaseId id, int64_t remaining_ms) {
  const auto it = leases_.find(id);
  if (it == leases_.end()) return;
  Lease& lease = it->second;
  lease.checkpoint_ms = remaining_ms;
  if (remaining_ms == 0) lease.resetting = false;
  if (lease.closing) return;
  schedule(id, lease, lease.expires);
}

LeaseDeadlines::Renewal LeaseDeadlines::renew(Instant now, store::LeaseId id, store::LeaseKind kind) {
  const auto it = leases_.find(id);
  if (it == leases_.end() || it->second.kind != kind) return Renewal::NotFound;
  Lease& lease = it->second;
  if (lease.closing) return Renewal::Closing;
  lease.resetting = lease.checkpoint_ms > 0;
  if (!lease.resetting) {
    lease.inherited = false;
    lease.counted_from = now;
  }
  schedule(id, lease, lease.resetting ? lease.expires : expiry(now, lease, lease.ttl_ms));
  return lease.resetting ? Renewal::NeedsReset : Renewal::Renewed;
}

std::optional<LeaseDeadlines::Time> LeaseDeadlines::time_of(Instant now, store::LeaseId id,
                                                            store::LeaseKind kind) const {
  const auto it = leases_.find(id);
  if (it == leases_.end() || it->second.kind != kind) return std::nullopt;
  const Lease& lease = it->second;
  if (lease.expires == Instant::never()) return Time{lease.ttl_ms, lease.ttl_ms};
  return Time{lease.ttl_ms, std::clamp<int64_t>(to_ms(lease.expires - now), 0, lease.ttl_ms)};
}

std::vector<store::LeaseRevoke> LeaseDeadlines::take_expired(Instant now, size_t limit) {
  std::vector<store::LeaseRevoke> out;
  size_t moves = 0;
  while (out.size() < limit && moves < kMovesAtOnce && !expiries_.empty() && expiries_.begin()->first <= now) {
    const store::LeaseId id = expiries_.begin()->second;
    Lease& lease = leases_.at(id);
    if (lease.expires > lease.expiry_entry) {
      move_entry(expiries_, id, lease.expiry_entry, lease.expires);
      ++moves;
      continue;
    }
    lease.closing = true;
    ++closing_;
    unschedule(id, lease);
    out.push_back({.id = id, .kind = lease.kind, .generation = lease.generation});
  }
  return out;
}

void LeaseDeadlines::not_ended(const store::LeaseRevoke& end, Instant retry) {
  const auto it = leases_.find(end.id);
  if (it == leases_.end() || !it->second.closing || it->second.generation != end.generation) return;
  it->second.closing = false;
  --closing_;
  schedule(end.id, it->second, std::max(it->second.expires, retry));
}

std::vector<store::LeaseCheckpoint::Item> LeaseDeadlines::take_checkpoints(Instant now, size_t limit) {
  std::vector<store::LeaseCheckpoint::Item> out;
  size_t moves = 0;
  while (out.size() < limit && moves < kMovesAtOnce && !checkpoints_.empty() && checkpoints_.begin()->first <= now) {
    const store::LeaseId id = checkpoints_.begin()->second;
    Lease& lease = leases_.at(id);
    if (lease.checkpoint_at > lease.checkpoint_entry) {
      move_entry(checkpoints_, id, lease.checkpoint_entry, lease.checkpoint_at);
      ++moves;
      continue;
    }
    // The grace and the allowance are left out, because the next leader adds them again.
    const Duration left = lease.expires - expiry(lease.inherited ? now + grace_ : now, lease, 0);
    const int64_t remaining = std::max<int64_t>(std::chrono::ceil<milliseconds>(left).count(), kUsedUpMs);
    out.push_back({id, remaining});
    lease.checkpoint_ms = remaining;  // core L3a
    lease.counted_from = now;
    lease.checkpoint_at = checkpoint_time(lease);
    move_entry(checkpoints_, id, lease.checkpoint_entry, lease.checkpoint_at);
  }
  return out;
}

Instant LeaseDeadlines::next_deadline() const {
  Instant next = Instant::never();
  if (!expiries_.empty()) next = std::min(next, expiries_.begin()->first);
  if (!checkpoints_.empty()) next = std::min(next, checkpoints_.begin()->first);
  return next;
}

}  // namespace witan::node
