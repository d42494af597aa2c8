#include "core/node/consensus/cluster_clock.h"

#include <algorithm>
#include <cstdlib>
#include <functional>
#include <string>
#include <utility>
#include <vector>

#include "foundation/base/planted.h"

namespace witan::node {
namespace {

constexpr int64_t kToleranceMs = 1000;  // largest difference between the leader's clock and the majority's time
constexpr Duration kWindow = seconds(5);
constexpr Duration kWarnEvery = seconds(600);

int64_t to_ms(Instant instant) { return instant.ns / 1'000'000; }

std::string span_text(int64_t ms) {
  ms = std::abs(ms);
  return ms < 600'000 ? fmt::format("{:.1f} s", static_cast<double>(ms) / 1000.0)
                      : fmt::format("{:.1f} hours", static_cast<double>(ms) / 3'600'000.0);
}

bool due(Instant& warned, Instant now) {
  if (warned != Instant{} && now - warned < kWarnEvery) return false;
  warned = now;
  return true;
}

}  // namespace

ClusterClock::ClusterClock(MemberId self, WallTime newest, Instant now, Logger logger)
    : self_(self), logger_(std::move(logger)), newest_(newest), newest_at_(now) {}

// ---- Readings -----------------------------------------------------------------------------------

void ClusterClock::Reading::add(int64_t distance, Instant now) {
  if (!std::exchange(known, true)) {
    distance_ms = former_ms = distance;
    window = now;
  } else if (now - window < kWindow) {
    distance_ms = std::max(distance_ms, distance);
  } else {
    former_ms = std::exchange(distance_ms, distance);
    window = now;
  }
}

void ClusterClock::heard(MemberId member, WallTime clock, Instant now, WallTime own) {
  const auto found = readings_.find(member);
  if (found == readings_.end()) return;
  Reading& reading = found->second;
  reading.heard = now;
  if (clock.ms <= 0) return;  // such a clock cannot be sent
  if (reading.known && now - reading.window >= kWindow) warn_of_difference(member, reading, now, own);
  reading.add(clock.ms - to_ms(now), now);
}

void ClusterClock::set_members(const raft::Configuration& configuration) {
  std::erase_if(readings_, [&](const auto& one) { return configuration.find(one.first) == nullptr; });
  for (const raft::Member& member : configuration.members) {
    if (member.id != self_) readings_[member.id].votes = configuration.is_voter(member.id);
  }
}

int64_t ClusterClock::own_error_ms(Instant now, WallTime own) const { return agreed(now, own, &reported_).ms - own.ms; }

void ClusterClock::heard_error(WallTime clock, int64_t error_ms, Instant now) {
  constexpr int64_t kLargestMs = int64_t{1} << 50;  // keeps the sums from overflowing
  if (clock.ms <= 0 || clock.ms > kLargestMs) return;
  reported_.add(clock.ms + std::clamp(error_ms, -kLargestMs, kLargestMs) - to_ms(now), now);
}

int64_t ClusterClock::reported_error_ms(Instant now, WallTime own) const {
  constexpr int64_t kLongestDelayMs = 5000;
  const int64_t error_ms = reported_.known ? reported_.best_ms() + to_ms(now) - own.ms : 0;
  return std::abs(error_ms) > kLongestDelayMs ? error_ms : 0;
}

void ClusterClock::applied(WallTime stamp, Instant now) {
  if (stamp <= newest_) return;
  newest_ = stamp;
  newest_at_ = now;
}

// ---- Stamps -------------------------------------------------------------------------------------

// Returns this member's clock, limited to the tolerance around the latest time that a majority of the known clocks has
// reached. An elected leader knows the clocks of a majority, because votes contain them. If there are two clocks, the
// earlier one is used, because a timeout may fire late but must not fire early.
WallTime ClusterClock::agreed(Instant now, WallTime own, const Reading* stand_in) const {
  if (planted(Bug::StampWithOwnClock)) return own;
  std::vector<int64_t> clocks{own.ms - to_ms(now)};
  for (const auto& [member, reading] : readings_) {
    const Reading& counted = reading.known || stand_in == nullptr ? reading : *stand_in;
    if (reading.votes && counted.known) clocks.push_back(counted.best_ms());
  }
  const auto middle = clocks.begin() + static_cast<ptrdiff_t>(clocks.size() / 2);
  std::ranges::nth_element(clocks, middle, std::greater());
  const int64_t majority = *middle + to_ms(now);
  return WallTime{std::clamp(own.ms, majority - kToleranceMs, majority + kToleranceMs)};
}

WallTime ClusterClock::time(Instant now, WallTime own) const {
  return std::max(agreed(now, own), WallTime{newest_.ms + (to_ms(now) - to_ms(newest_at_)) / 2});
}

WallTime ClusterClock::stamp(Instant now, WallTime own) {
  const WallTime next = time(now, own);
  const int64_t step = next.ms - newest_.ms;
  if (step == 0) return next;
  // At half pace the remainder below a millisecond is kept. Otherwise stamps would not advance if they were requested
  // very often.
  const bool creeps = 2 * step < to_ms(now) - to_ms(newest_at_);
  newest_at_ = creeps ? newest_at_ + milliseconds(2 * step) : now;
  newest_ = next;
  warn_of_stamps(next, now, own);
  return next;
}

ClockReport ClusterClock::report(Instant now, WallTime own) const {
  ClockReport out{.clock = own, .time = time(now, own), .members = {}};
  for (const auto& [member, reading] : readings_) {
    if (!reading.known && reading.heard == Instant{}) continue;
    const int64_t ahead_ms = reading.known ? reading.best_ms() + to_ms(now) - own.ms : 0;
    out.members.push_back({.id = member, .ahead_ms = ahead_ms, .heard_ago = now - reading.heard});
  }
  return out;
}

// ---- Warnings -----------------------------------------------------------------------------------

void ClusterClock::warn_of_difference(MemberId member, Reading& reading, Instant now, WallTime own) const {
  const int64_t ahead = reading.best_ms() + to_ms(now) - own.ms;
  if (std::abs(ahead) <= kToleranceMs || !due(reading.warned, now)) return;
  logger_.warn("the clock of member {:x} is {} {} this member's", member.value, span_text(ahead),
               ahead > 0 ? "ahead of" : "behind");
}

void ClusterClock::warn_of_stamps(WallTime next, Instant now, WallTime own) {
  const WallTime clocks = agreed(now, own);
  if (const int64_t ahead = own.ms - clocks.ms; ahead != 0 && due(warned_of_own_, now)) {
    logger_.warn("this leader's clock is {} {} the clocks of a majority, which are used instead; correct this clock",
                 span_text(std::abs(ahead) + kToleranceMs), ahead > 0 ? "ahead of" : "behind");
  }
  const int64_t behind = next.ms - clocks.ms;
  if (behind <= kToleranceMs || !due(warned_of_newest_, now)) return;
  logger_.warn(
      "the clocks are {} behind the newest entry, because they were set back. Writes continue. Until the clocks have "
      "caught up, nodes with a TTL and history live up to twice as long",
      span_text(behind));
}

}  // namespace witan::node
