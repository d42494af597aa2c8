// The loopback addresses that a member announces although its settings name other machines. No such address is refused
// or replaced, because a tunnel, or a client on the member's own machine, may depend on the address.
#pragma once

#include <string>
#include <vector>

#include "program/settings/config.h"

namespace witan::server {

// Returns one warning for each such address. Requires that check(config) has succeeded.
std::vector<std::string> loopback_warnings(const config::Config& config);

}  // namespace witan::server
