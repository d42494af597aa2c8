// Step: one decision of a queue's leader.
#pragma once

#include <cstdint>
#include <string>

#include "recipes/tasks/keys.h"

namespace witan::tasks {

// Names a decision about a task or a schedule. The decision is out of date once the subject has changed.
struct Subject {
  std::string id;
  uint64_t step = 0;
  bool is_schedule = false;
};

struct Step {
  Subject subject;
  Write write;  // the first condition is that the key of the subject is unchanged
};

}  // namespace witan::tasks
