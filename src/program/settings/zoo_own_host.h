// Completes the list of servers in a zoo.cfg.
#pragma once

#include "program/settings/sources.h"

namespace witan::config {

// Many files write 0.0.0.0 in the line of their own server, but all founders need the same list. This function puts
// --peer-advertise there, or else the host that the other files probably have. Call it after all sources were read.
void name_own_server(Config& config, const ConfigSources& sources);

}  // namespace witan::config
