// QueueClock and Deadline: the time of a queue's leader, which one wrong wall clock does not move. No I/O.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "foundation/base/time.h"

namespace witan::tasks {

inline WallTime operator+(WallTime time, milliseconds span) { return {time.ms + span.count()}; }
inline WallTime operator-(WallTime time, milliseconds span) { return {time.ms - span.count()}; }
inline milliseconds operator-(WallTime later, WallTime earlier) { return milliseconds(later.ms - earlier.ms); }

// Clocks that differ by less count as equal, because a reading can be this late after elections and reconnections.
inline constexpr milliseconds kClockTolerance = seconds(30);

bool clocks_agree(WallTime a, WallTime b);

// The time of another wall clock, and the instant at which that time arrived.
struct ClockReading {
  WallTime shown;
  Instant arrived;

  // The time that the other clock shows at `now`.
  WallTime at(Instant now) const;
};

struct Now {
  Instant steady;
  WallTime wall;              // the leader's clock, unless most workers contradict that clock
  WallTime earliest;          // as `wall`, but half of the workers are enough to make the time earlier
  bool is_confirmed = false;  // the leader has company, and its clock agrees with the middle of all clocks
};

// Combines the clocks of the workers by their median, as core C4 does for members.
class QueueClock {
 public:
  // Sets or removes the reading of another worker.
  void set(const std::string& worker, std::optional<ClockReading> reading);
  Now now(Instant steady, WallTime own) const;

 private:
  // Returns the time with this index in the ascending list of all clocks; `own` if the two agree.
  WallTime nth(size_t index, Instant steady, WallTime own) const;

  std::map<std::string, WallTime> origins_;  // by worker: the time of its clock at the instant 0
  std::vector<WallTime> sorted_;             // the values of origins_
};

// A delay, a backoff or a retention, as the writer of a record has stored it.
struct Period {
  WallTime end;                        // by the writer's clock
  std::optional<milliseconds> length;  // unknown for a delay without `delay_ms`
};

// How a key has reached the leader.
enum class Arrival : uint8_t {
  Listed,   // the key was written at an unknown time
  Watched,  // the key was written just now
};

// The end of a period for one leader: the earlier one of two times. The default has passed.
struct Deadline {
  // `now` is the time at which the leader first sees the period.
  static Deadline of(const Period& period, Arrival arrival, const Now& now);
  bool has_passed(const Now& now) const { return steady <= now.steady || (wall && *wall <= now.wall); }

  Instant steady{};
  std::optional<WallTime> wall{};
  std::optional<WallTime> corrected_end{};  // to be stored, because Period::end would mislead the next leader
};

}  // namespace witan::tasks
