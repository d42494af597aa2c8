// node_options(): the options of a member's node, derived from the configuration of its process.
#pragma once

#include "config/config.h"
#include "node/node.h"

namespace witan::server {

// Requires that check(config) succeeded.
node::Options node_options(const config::Config& config);

}  // namespace witan::server
