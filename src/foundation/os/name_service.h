// Questions to the system's resolver and routes.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "foundation/env/name_service.h"

namespace witan::os {

// The loops must be os::Loop.
std::unique_ptr<env::NameService> make_name_service();

// The further functions block for DNS, and return nothing after a failure.
std::vector<std::string> addresses_of_host(const std::string& host);
// Also looks into /etc/hosts.
std::string first_name_of_address(const std::string& address);
// Returns all reverse names in DNS. A pod behind two Services has two.
std::vector<std::string> names_of_address(const std::string& address);
// Returns the address from which this machine would reach `host`, unless that is a loopback address. Sends no packet
// to the host.
std::string own_address_towards(const std::string& host);
// The same for the first of `servers` to which there is such a route.
std::string own_address_towards_any(const std::vector<env::Address>& servers);
// Whether a connection of TCP to one of the host's addresses succeeds within `timeout`. Closes the connection at once.
bool takes_connections(const env::Address& address, Duration timeout);

}  // namespace witan::os
