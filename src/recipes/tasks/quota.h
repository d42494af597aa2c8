// Errors of a full memory quota, with the remedy for a task queue.
#pragma once

#include "foundation/base/result.h"

namespace witan::tasks {

// Other limits have the same code, so only etcd's text identifies the quota.
inline bool is_full_quota(const Error& error) {
  return error.code == Code::Exhausted && error.message.contains("database space exceeded");
}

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
