// wait_for_network(): the wait of a member or an agent that starts before its machine has its addresses.
#pragma once

#include "foundation/base/log.h"
#include "program/server/process.h"
#include "program/settings/config.h"

namespace witan::server {

// Blocks until the process has an address to advertise and can listen on its addresses, and logs why it waits. Returns
// false after a signal or a RestartRequest. Only a restart supplies a missing Config::own_address.
bool wait_for_network(const config::Config& config, const Supervisor& supervisor, const Logger& log);

}  // namespace witan::server
