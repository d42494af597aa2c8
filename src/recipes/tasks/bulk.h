// submit_all(): submits any number of tasks in portions, each of which has the whole timeout of the producer.
#pragma once

#include <vector>

#include "foundation/base/function.h"
#include "foundation/env/loop.h"
#include "recipes/tasks/producer.h"

namespace witan::tasks {

// Passes one result of Producer::submit() for each task to `done`. After an error other than Invalid and NotFound, the
// later portions are not sent, and get that error. Runs on `loop`, which is that of the producer. `producer` must live
// until `done` runs.
void submit_all(env::Loop& loop, Producer& producer, std::vector<Submission> tasks,
                Function<void(std::vector<Result<bool>>)> done);

}  // namespace witan::tasks
