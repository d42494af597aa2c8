// parse_task_line(): reads one line of the file of `witan task submit --from` (docs/learn/library/tasks.md).
#pragma once

#include <string_view>

#include "recipes/tasks/producer.h"

namespace witan::tasks {

// Returns `task` with the settings that the object of JSON in `line` names. Errors: Invalid, also for an unknown field.
Result<Submission> parse_task_line(std::string_view line, Submission task);

}  // namespace witan::tasks
