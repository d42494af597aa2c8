// interface_addresses(): the addresses of this machine.
#pragma once

#include <string>
#include <vector>

namespace witan::os {

// Returns the IPv4 addresses of all network interfaces, as text. Omits loopback and link-local addresses.
std::vector<std::string> interface_addresses();

}  // namespace witan::os
