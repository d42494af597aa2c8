// Waits for the work that objects leave behind, and ends a process without exit(): by _exit(), by exec or by a signal.
#pragma once

#include <chrono>

#include "witan/client.h"
#include "witan/export.h"
#include "witan/result.h"

namespace witan {

// Does what the exit of the process does: ends the sessions of all clients, and waits for the servers, for a second at
// most. Later calls of these clients fail with Unavailable. Must not be called in a signal handler.
WITAN_API void end_all_clients();

// Waits until the servers have done what earlier releases and destructors of the client's objects have begun in the
// background: for holdings, registrations, memberships and sessions. The client stays usable. Errors: Timeout, after
// which the attempts continue, and later calls no longer wait for these releases.
WITAN_API Result<> await_releases(const Client& client, std::chrono::nanoseconds timeout);
WITAN_API void await_releases(const Client& client, std::chrono::nanoseconds timeout, Callback<void> done);

// Waits until the client's callbacks that run or are due have returned. Call it after the destruction of a Watch or a
// Config, and before you free what its callback uses. Does not wait for servers. Errors: Timeout; Refused within a
// callback of this client, which would wait for itself.
WITAN_API Result<> await_callbacks(const Client& client, std::chrono::nanoseconds timeout);

}  // namespace witan
