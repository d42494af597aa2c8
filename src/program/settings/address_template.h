// expand_addresses(): the address templates of Consul's settings, in the syntax of the library go-sockaddr. A template
// selects addresses of the machine's network interfaces, so that many machines can share one configuration file:
//
//   {{ GetAllInterfaces | include "network" "10.0.0.0/8" | sort "size" | attr "address" }}
//
// The text between the braces is a *pipeline*. Its first function, the *source*, gives a list of addresses. Each
// further *step* filters, sorts or cuts the list. The last step prints the first address (attr) or all addresses
// (join). Other features of Go's templates are not supported.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "foundation/os/interfaces.h"
#include "program/settings/values.h"

namespace witan::config {

using Interfaces = std::vector<os::InterfaceAddress>;

// Replaces each `{{ source | step | ... }}` in `text` by its result; docs/reference/settings.md lists the functions. A
// text with a template has at most 4096 bytes. An error does not name the setting, so the caller adds the name.
Parsed<std::string> expand_addresses(std::string_view text, const Interfaces& interfaces);

// The IPv4 addresses in private networks, of the interfaces that are up. Omits loopback and link-local addresses.
std::vector<std::string> private_addresses(const Interfaces& interfaces);

}  // namespace witan::config
