#include "core/node/consensus/pace_watch.h"

#include <algorithm>
#include <cstdint>

#include "core/node/membership.h"

namespace witan::node {
namespace {

// A snapshot or a neighbour's burst is over sooner.
constexpr int kSlowPeriods = 5;
// Equal machines under one load differ by less.
constexpr uint64_t kLagFactor = 4;

}  // namespace

uint32_t PaceWatch::Mean::in_us() const {
  return count == 0
             ? 0
             : static_cast<uint32_t>(std::clamp<int64_t>(sum / count / std::chrono::microseconds(1), 0, UINT32_MAX));
}

void PaceWatch::start() {
  if (period_began_) return;
  period_began_ = driver_.loop().now();
  sample_later();
}

void PaceWatch::forget() {
  reported_.clear();
  old_releases_.clear();
  slow_periods_ = 0;
}

// The wait is random, because a fixed one can fall into step with the period of a container's quota.
void PaceWatch::sample_later() {
  const int64_t heartbeat = driver_.options().heartbeat.count();
  const Duration wait(rng_.between(heartbeat / 2, heartbeat * 3 / 2));
  timer_.start(wait, [this, due = driver_.loop().now() + wait] {
    delays_.add(driver_.loop().now() - due);
    if (driver_.loop().now() - *period_began_ >= driver_.options().election) end_period();
    sample_later();
  });
}

void PaceWatch::end_period() {
  const Instant now = driver_.loop().now();
  const Duration used = processor_time_ == nullptr ? Duration::zero() : processor_time_();
  // A process that gets a quarter of a core is busy and not starved, and its work would follow the leadership.
  const bool is_busy = used - used_before_period_ >= (now - *period_began_) / 4;
  own_.processor_us = delays_.in_us();
  if (writes_.count > 0) own_.disk_us = writes_.in_us();
  if (driver_.is_leader()) {
    // The end of a write waits for the processor like a timer, and that part is not the disk's.
    const uint32_t disk_us = writes_.in_us() - std::min(writes_.in_us(), own_.processor_us);
    judge_period({.processor_us = is_busy ? 0 : own_.processor_us, .disk_us = disk_us});
    ask_voters();
  }
  period_began_ = now;
  used_before_period_ = used;
  delays_ = writes_ = {};
}

void PaceWatch::judge_period(const Pace& pace) {
  const auto is_much_quicker = [&](const auto& voter) { return !is_slow(voter.second) && lags(pace, voter.second); };
  // A period without writes says nothing about a disk that was slow before.
  const bool disk_may_be_slow = writes_.count == 0 && is_slow({.disk_us = own_.disk_us});
  if (!reported_.empty() && std::ranges::all_of(reported_, is_much_quicker)) {
    slow_periods_ = std::min(slow_periods_ + 1, kSlowPeriods);
  } else if (!disk_may_be_slow) {
    slow_periods_ = 0;
  }
}

// A healthy cluster without priorities sends no calls.
void PaceWatch::ask_voters() {
  const raft::Configuration& configuration = driver_.raft().configuration();
  std::erase_if(reported_, [&](const auto& voter) { return !configuration.is_voter(voter.first); });
  for (const raft::Member& member : configuration.members) {
    if (member.id == driver_.self() || !configuration.is_voter(member.id) || old_releases_.contains(member.id))
      continue;
    if (!is_slow(own_) && record_of(member).wishes.leader_priority == 0) {
      reported_.erase(member.id);
      continue;
    }
    calls_.call(member.id, CallKind::Pace, peer::Priority::Control, Blob(""), driver_.options().election,
                [this, id = member.id](const Result<Blob>& reply) {
                  reported_.erase(id);
                  if (!reply) return;
                  if (const Result<Pace> pace = decode_pace(reply->view())) {
                    reported_.emplace(id, *pace);
                  } else {
                    old_releases_.insert(id);
                  }
                });
  }
}

bool PaceWatch::is_slow(const Pace& pace) const { return lags(pace, {}); }

// By default a timer is slow from 20 ms, and a write from 50 ms: clients notice both, and healthy machines are far
// below.
bool PaceWatch::lags(const Pace& one, const Pace& other) const {
  const auto heartbeat_us = static_cast<uint64_t>(driver_.options().heartbeat / std::chrono::microseconds(1));
  return one.processor_us >= std::max(heartbeat_us / 5, kLagFactor * other.processor_us) ||
         one.disk_us >= std::max(heartbeat_us / 2, kLagFactor * other.disk_us);
}

bool PaceWatch::is_slow_alone() const { return slow_periods_ == kSlowPeriods; }

bool PaceWatch::is_quick(MemberId voter) const { return reported_.contains(voter) && !is_slow(reported_.at(voter)); }

bool PaceWatch::is_much_slower(MemberId voter) const {
  return reported_.contains(voter) && lags(reported_.at(voter), own_);
}

}  // namespace witan::node
