// node_options(): the options of a member's node, derived from the configuration of its process.
#pragma once

#include "core/node/node.h"
#include "program/settings/config.h"

namespace witan::server {

// Requires that check(config) succeeded.
node::Options node_options(const config::Config& config);

}  // namespace witan::server
