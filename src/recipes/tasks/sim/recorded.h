// RecordedTasks: what the programs of a world have recorded of their task queue.
#pragma once

#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "recipes/tasks/keys.h"
#include "recipes/tasks/verify/history.h"
#include "simulation/sim/recipe_history.h"

namespace witan::sim {

class RecordedTasks final : public RecipeHistory {
 public:
  static constexpr std::string_view kEffects = "library/effects/";  // and the id: the key that a handler writes
  static constexpr std::string_view kWithEffect = "effect";         // the start of the data of such a task
  static constexpr std::string_view kSchedule = "tick";
  // Ticks at the full minutes of a zone that is half a minute ahead, so the ids of its tasks end with "30Z".
  static constexpr std::string_view kZonedSchedule = "zoned";

  std::vector<verify::Violation> check(const verify::Truth& truth) const override;
  // Describes a task that has not ended; "" if there is none.
  std::string open_task(const verify::Truth& truth) const;
  // Describes the schedule unless it has ticked at about the right time `now`; "" also if it does not exist.
  std::string stalled_schedule(const verify::Truth& truth, WallTime now) const;

  const tasks::Keys keys{"library/tasks"};
  verify::TaskHistory told;      // without the parts that come from the truth
  std::vector<std::string> ids;  // that programs have begun to submit
  std::set<std::string> resubmitted;
  int programs = 0;
  int calls = 0;         // of producers, without an answer
  bool drained = false;  // all tasks had ended after the faults, so the workers may stop
};

}  // namespace witan::sim
