// The addresses of this machine.
#pragma once

#include <string>
#include <vector>

namespace witan::os {

// One IPv4 or IPv6 address of a network interface.
struct InterfaceAddress {
  std::string name;                // of the interface: "eth0"
  std::string address;             // without a zone
  int prefix = 0;                  // bits of the network
  std::vector<std::string> flags;  // of up, broadcast, loopback, point-to-point and multicast
  bool has_default_route = false;  // of IPv4
};

// Returns the addresses in the order of the interfaces.
std::vector<InterfaceAddress> network_interfaces();

// False for loopback, link-local and IPv6 addresses.
bool is_external_ipv4(const std::string& address);
// Returns the addresses of this machine that pass is_external_ipv4().
std::vector<std::string> interface_addresses();

// Returns the 4 or 16 bytes of an IP address, or the empty text for any other text.
std::string ip_address_bytes(const std::string& text);

// True if two host names or addresses have an address in common. May block for DNS.
bool is_same_host(const std::string& one, const std::string& other);

}  // namespace witan::os
