// Troubles: the failures that a client keeps retrying in the background. The client prints them to standard error,
// unless the program takes them for its own log:
//
//   const auto troubles = witan::watch_troubles(client, [](const witan::Error& error) { warn(error.message); });
#pragma once

#include "witan/callable.h"
#include "witan/client.h"
#include "witan/export.h"
#include "witan/result.h"

namespace witan {

// Calls `on_trouble` while the client or any object of the client fails again and again:
//   Invalid      the password or a certificate is rejected
//   Refused      a right is missing, or the result of a task came too late
//   Exhausted    a session gets no lease because of a quota or a limit, or a quota has refused writes for 10 s
//   Io           the cache file of a Config cannot be written, or that of a Service cannot be used
//   NotFound     the guard of a Service has begun to keep instances; reported at once
//   Timeout      a task's handler hangs beyond its timeout, or the function of Election::run() after a stop; once each
//   Unknown      with the kind Handler: an attempt of a task has failed, or a handler has thrown; reported at once
//   Exists       another program has the id with which a Messenger joins; once
//   Unavailable  no member has served a request for 10 s, writes are held after a restore, TLS keeps a lease from
//                being renewed, or a worker has lost its lease
// A refusal is reported when it has recurred for 2 s, and at once if it hits the renewal of a lease. Refusals and
// outages are each reported at most once a minute. A client with wrong addresses or options reports its error once.
[[nodiscard]] WITAN_API Watch watch_troubles(const Client& client, Callable<void(const Error&)> on_trouble);

// A long-lived object that has started always waits while a right is missing, the credentials are rejected or a quota
// is full. This call lets objects also wait at their start, where they otherwise end with the error. Call it before the
// objects are created. Single calls still fail, and a lost lock stays lost.
WITAN_API void keep_trying(const Client& client);

// Whether long-lived objects wait after this error if the client keeps trying. For the errors of calls that only report
// the state of such an object, such as Registration::confirm(). False for wrong arguments, and for an unusable client.
WITAN_API bool may_pass(const Client& client, const Error& error);

}  // namespace witan
