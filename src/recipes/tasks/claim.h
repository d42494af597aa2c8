// Claim: one attempt of a task, and the writes that end the attempt.
//
// Such a write is one transaction that requires the assignment, replaces the task's record and deletes the assignment.
// A worker that has lost its claim therefore cannot write. So a task may run more than once, but ends exactly once.
#pragma once

#include <string>

#include "client/connection/batcher.h"
#include "client/connection/queue.h"
#include "foundation/base/time.h"
#include "recipes/tasks/keys.h"
#include "recipes/tasks/records.h"

namespace witan::tasks {

// The create revision of the place is the fencing token.
struct Claim {
  std::string id;
  Record record;
  client::Place place;  // the assignment
};

// The write that ends a claim, and leaves the task with `record`.
Write replacement(const Keys& keys, const Claim& claim, const Record& record);
// The write that ends a claim with a result.
Write completion(const Keys& keys, const Claim& claim, std::string result, WallTime now);

}  // namespace witan::tasks
