// Ticker: the part of a Planner that makes the tasks of schedules. No I/O and no clock.
//
// A *tick* is a due time of a schedule. One conditional write, a *step*, creates the tick's task and stores the tick's
// time in the schedule, so that a new leader repeats no tick. After an outage, only the latest missed tick makes a
// task.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "foundation/base/function.h"
#include "foundation/base/time.h"
#include "recipes/tasks/clock.h"
#include "recipes/tasks/keys.h"
#include "recipes/tasks/records.h"
#include "recipes/tasks/step.h"

namespace witan::tasks {

// A schedule gets one step at a time: the next one follows after the schedule has changed, or after forget().
class Ticker {
 public:
  struct KnownTask {
    Revision modified = 0;  // 0: the task does not exist
    bool is_open = false;
  };
  using FindTask = Function<KnownTask(const std::string& id)>;

  // A null `find_zone` knows no zone.
  Ticker(Keys keys, FindZone find_zone, FindTask find_task);

  // Sets a schedule, or removes it if there is no record.
  void apply(const std::string& name, std::optional<ScheduleRecord> record, Revision modified, Arrival arrival);
  // Examines up to `limit` schedules that have changed, and returns the steps of up to `limit` schedules that are due.
  std::vector<Step> tick(size_t limit, WallTime now);
  // The time at which tick() has new work.
  std::optional<WallTime> next_due() const;
  // Withdraws a step that was not committed. Returns false if the schedule has changed since.
  bool forget(const Subject& subject);

 private:
  struct Schedule {
    ScheduleRecord record;
    Revision modified = 0;
    bool is_new = false;  // the leader has watched the timetable being set, and has not examined it yet
    WallTime since{};     // earlier ticks are older than the timetable
    Zone zone{};
    std::string error{};  // why this leader cannot compute the ticks
    uint64_t step = 0;    // of the undecided step; 0: none
    WallTime next{};      // the key in due_
  };

  // Finds the zone and the next tick of a schedule, and enters the schedule into due_.
  void examine(const std::string& name, WallTime now);
  // Returns the write for a schedule that is due; nothing if its latest tick was made already.
  std::optional<Write> write_of(const std::string& name, const Schedule& schedule, WallTime now);
  // Adds the task of the tick `record.last` to the write, and notes the task in the record, unless the tick is skipped.
  void add_task(const std::string& name, ScheduleRecord& record, Write& write);

  const Keys keys_;
  const FindZone find_zone_;
  FindTask find_task_;
  std::map<std::string, Schedule> schedules_;
  std::set<std::string> unexamined_;                // without a step, and not in due_
  std::set<std::pair<WallTime, std::string>> due_;  // without a step
  WallTime highest_{};                              // the latest time since the clock was last set back
  uint64_t last_step_ = 0;
};

}  // namespace witan::tasks
