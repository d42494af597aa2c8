// An address as Consul's settings and commands write it.
#pragma once

#include <algorithm>
#include <cstdint>
#include <string>

#include <fmt/format.h>

#include "foundation/env/network.h"

namespace witan::discovery {

// Parses "host", "host:port", "::1", "[::1]" or "[::1]:port".
inline Result<env::Address> parse_host_or_address(const std::string& text, uint16_t default_port) {
  if (text.empty() || text.find_first_of("{=/ ") != std::string::npos) {
    return fail(
        Code::Invalid,
        fmt::format("'{}' is not an IP address or a host name; cloud discovery and Unix sockets are not supported",
                    text));
  }
  if (text.contains("]:") || std::ranges::count(text, ':') == 1) return env::parse_address(text);
  return env::Address{text.starts_with('[') ? text.substr(1, text.size() - 2) : text, default_port};
}

}  // namespace witan::discovery
