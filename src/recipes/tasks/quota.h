// Errors of a full memory quota, with the remedy for a task queue.
#pragma once

#include "client/connection/troubles.h"
#include "foundation/base/result.h"

namespace witan::tasks {

using client::is_full_quota;

// Returns other errors unchanged.
inline Error with_quota_advice(Error error) {
  if (is_full_quota(error)) {
    error.message +=
        ": `witan task purge QUEUE --state done` frees the memory of finished tasks, and `--state waiting` discards "
        "the backlog";
  }
  return error;
}

}  // namespace witan::tasks
