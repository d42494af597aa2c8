// Address: host and port of a network endpoint, as people write it.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "foundation/base/result.h"

namespace witan::env {

struct Address {
  std::string host;  // a name, an IPv4 or IPv6 address without brackets; with a '/', the path of a Unix socket
  uint16_t port = 0;
  // For a name: the IP address that a connection tries first, as long as the name has that address (shared_name.h).
  std::string preferred{};

  std::string text() const;  // "host:port", "[::1]:port"
  std::string url() const { return "http://" + text(); }
  // True for the host that listens on all addresses of a machine, and cannot be reached from others.
  bool is_wildcard() const { return host == "0.0.0.0" || host == "::"; }
  // True for the name localhost in all its spellings.
  bool is_localhost() const;
  // False for a name such as 127.example.com, which may be any machine.
  bool is_loopback() const;
  friend bool operator==(const Address&, const Address&) = default;
};

// Parses "host:port" or "http://host:port", with or without a final '/'. Errors: Invalid, with the reason and an
// example.
Result<Address> parse_address(std::string_view text);

}  // namespace witan::env
