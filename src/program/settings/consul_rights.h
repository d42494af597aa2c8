// The rights that the same files give in Consul and in Witan.
#pragma once

#include "program/settings/consul_settings.h"
#include "program/settings/sources.h"

namespace witan::config {

// With token persistence, the tokens in Consul's DATA_DIR/acl-tokens.json replace those of the settings, as in Consul.
// An unusable file is a warning.
void adopt_persisted_tokens(Config& config, const AgentSettings& agent, const ConfigSources& sources);

// Warns where the settings grant less than in Consul. Error: Invalid, where they would grant more.
Result<> compare_rights_with_consul(Config& config, const AgentSettings& agent);

}  // namespace witan::config
