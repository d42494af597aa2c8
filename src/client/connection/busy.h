// The two errors of a wait for other programs that has reached its limit.
#pragma once

#include <string>

#include "client/connection/session.h"
#include "foundation/base/result.h"

namespace witan::client {

// `was_seen`: the last answer of a server has shown the obstacle. That answer counts only while the servers work.
inline Error wait_ended(const Session& session, const std::string& obstacle, bool was_seen) {
  const auto& cause = session.last_error();
  if (cause && cause->code == Code::Exhausted)
    return {Code::Timeout, "the session got no lease in time: " + cause->message};
  if (was_seen && !cause && session.api().channel().connected()) {
    return {Code::Timeout, obstacle + ", and the wait has ended", Error::Kind::Busy};
  }
  return {Code::Timeout, obstacle + ", or no server answered in time" + (cause ? ": " + cause->message : "")};
}

}  // namespace witan::client
