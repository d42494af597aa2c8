// The settings of `witan agent`.
#pragma once

#include <span>

#include "program/settings/config.h"
#include "program/settings/sources.h"

namespace witan::config {

// The settings of `witan serve` that apply to a client agent, and those that only a client agent has.
std::span<const Setting> agent_settings();

// Returns the Config to which agent_settings() apply.
Config default_agent_config(const ConfigSources& sources);
// After all settings of `witan agent`: reads its context, and chooses its address unless that is known.
Result<> complete_agent_config(Config& config, const ConfigSources& sources);

// Checks the Config of a client agent of either dialect in place of check(), and closes the ports of a member.
Result<> check_client_agent(Config& config);

}  // namespace witan::config
