// Address: host and port of a network endpoint, as people write it.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "base/result.h"

namespace witan::env {

struct Address {
  std::string host;  // a name, an IPv4 or IPv6 address without brackets; with a '/', the path of a Unix socket
  uint16_t port = 0;

  std::string text() const;  // "host:port", "[::1]:port"
  std::string url() const { return "http://" + text(); }
  // True for the host that listens on all addresses of a machine, and cannot be reached from others.
  bool is_wildcard() const { return host == "0.0.0.0" || host == "::"; }
  bool is_loopback() const {
    return host == "localhost" || host == "::1" || host.starts_with("127.") || host.starts_with("::ffff:127.");
  }
  friend bool operator==(const Address&, const Address&) = default;
};

// Parses "host:port" or "http://host:port", with or without a final '/'. Errors: Invalid, with the reason and an
// example.
Result<Address> parse_address(std::string_view text);

}  // namespace witan::env
