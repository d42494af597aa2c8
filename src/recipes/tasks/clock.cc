#include "recipes/tasks/clock.h"

#include <algorithm>
#include <chrono>

namespace witan::tasks {

bool clocks_agree(WallTime a, WallTime b) { return std::chrono::abs(a - b) <= kClockTolerance; }

WallTime ClockReading::at(Instant now) const { return shown + std::chrono::floor<milliseconds>(now - arrived); }

void QueueClock::set(const std::string& worker, std::optional<ClockReading> reading) {
  const auto old = origins_.extract(worker);
  if (old) sorted_.erase(std::ranges::lower_bound(sorted_, old.mapped()));
  if (!reading) return;
  const WallTime origin = reading->at(Instant());
  origins_.emplace(worker, origin);
  sorted_.insert(std::ranges::lower_bound(sorted_, origin), origin);
}

Now QueueClock::now(Instant steady, WallTime own) const {
  // An even number of clocks has two medians.
  const size_t clocks = sorted_.size() + 1;
  const WallTime lower = nth((clocks - 1) / 2, steady, own);
  const WallTime upper = nth(clocks / 2, steady, own);
  return {.steady = steady,
          .wall = std::clamp(own, lower, upper),
          .earliest = lower,
          .is_confirmed = clocks > 1 && lower == own && upper == own};
}

WallTime QueueClock::nth(size_t index, Instant steady, WallTime own) const {
  const auto other = [&](size_t at) { return ClockReading{sorted_[at], Instant()}.at(steady); };
  // The own clock has the index if it lies between these two neighbours. Otherwise the nearer neighbour has the index.
  WallTime time = own;
  if (index > 0) time = std::max(time, other(index - 1));
  if (index < sorted_.size()) time = std::min(time, other(index));
  return clocks_agree(time, own) ? own : time;
}

// The writer's wall clock may be wrong, so the length of the period is measured on the leader's steady clock. A watched
// period has just begun. For a listed period, the wall clocks estimate the rest, which is at most the whole length.
Deadline Deadline::of(const Period& period, Arrival arrival, const Now& now) {
  if (!period.length) return {.steady = Instant::never(), .wall = period.end};
  const milliseconds length = *period.length;
  const WallTime start = period.end - length;

  // The period has begun by now, whatever any wall clock says.
  Deadline deadline{.steady = now.steady + length};
  if (arrival == Arrival::Listed) {
    // The earliest time counts, because a task may start or be deleted late, but not early.
    deadline.steady = now.steady + std::clamp(period.end - now.earliest, milliseconds(0), length);
    // A start in the future can also mean that the leader's clock is behind. The stored end holds once that is fixed.
    if (start > now.earliest + kClockTolerance) deadline.wall = period.end;
  }

  // A later end is always safe, because of the limit above. An earlier end needs a clock that is known to be right.
  const bool is_early = arrival == Arrival::Watched && start < now.wall - kClockTolerance;
  const bool is_late = now.is_confirmed && start > now.wall + kClockTolerance;
  if ((is_early || is_late) && length > kClockTolerance) deadline.corrected_end = now.wall + length;
  return deadline;
}

}  // namespace witan::tasks
