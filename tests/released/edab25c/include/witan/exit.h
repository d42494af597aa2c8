// For a process that ends without exit(): by _exit(), by exec or by a signal.
#pragma once

#include "witan/export.h"

namespace witan {

// Does what the exit of the process does: ends the sessions of all clients, and waits for the servers, for a second at
// most. Later calls of these clients fail with Unavailable. Must not be called in a signal handler.
WITAN_API void end_all_clients();

}  // namespace witan
