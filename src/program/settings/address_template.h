// expand_addresses(): the address templates of Consul's settings, in the syntax of go-sockaddr.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "foundation/os/interfaces.h"
#include "program/settings/values.h"

namespace witan::config {

using Interfaces = std::vector<os::InterfaceAddress>;

// Replaces each `{{ source | step | ... }}` in `text` by its result; docs/reference/settings.md lists the functions. A
// text with a template has at most 4096 bytes. An error is a clause about the template.
Parsed<std::string> expand_addresses(std::string_view text, const Interfaces& interfaces);

// The IPv4 addresses in private networks, of the interfaces that are up. Omits loopback and link-local addresses.
std::vector<std::string> private_addresses(const Interfaces& interfaces);

}  // namespace witan::config
