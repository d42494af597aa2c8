#include "foundation/os/interfaces.h"

#include <arpa/inet.h>
#include <ifaddrs.h>
#include <net/if.h>
#include <netdb.h>
#include <netinet/in.h>

#include <algorithm>
#include <bit>
#include <cstdint>
#include <cstring>
#include <fstream>
#include <map>
#include <sstream>
#include <utility>
#include "foundation/os/names.h"

namespace witan::os {
namespace {

// The kernel lists routes with the same destination in the order of their metrics.
std::string interface_of_default_route() {
  std::ifstream routes("/proc/net/route");
  for (std::string line; std::getline(routes, line);) {
    std::string name, destination, other, mask;
    std::istringstream(line) >> name >> destination >> other >> other >> other >> other >> other >> mask;
    if (destination == "00000000" && mask == "00000000") return name;
  }
  return {};
}

int bits_of_netmask(const sockaddr* mask) {
  if (mask == nullptr) return 0;
  if (mask->sa_family == AF_INET) return std::popcount(reinterpret_cast<const sockaddr_in*>(mask)->sin_addr.s_addr);
  int bits = 0;
  for (const uint8_t byte : reinterpret_cast<const sockaddr_in6*>(mask)->sin6_addr.s6_addr) bits += std::popcount(byte);
  return bits;
}

std::vector<std::string> names_of_interface_flags(unsigned flags) {
  constexpr std::pair<unsigned, const char*> kNames[] = {{IFF_UP, "up"},
                                                         {IFF_BROADCAST, "broadcast"},
                                                         {IFF_LOOPBACK, "loopback"},
                                                         {IFF_POINTOPOINT, "point-to-point"},
                                                         {IFF_MULTICAST, "multicast"}};
  std::vector<std::string> out;
  for (const auto& [bit, name] : kNames) {
    if ((flags & bit) != 0) out.emplace_back(name);
  }
  return out;
}

}  // namespace

std::vector<InterfaceAddress> network_interfaces() {
  ifaddrs* all = nullptr;
  if (::getifaddrs(&all) != 0) return {};
  const std::string routed = interface_of_default_route();
  std::multimap<unsigned, InterfaceAddress> by_index;  // getifaddrs() lists all IPv4 addresses first
  for (const ifaddrs* one = all; one != nullptr; one = one->ifa_next) {
    const int family = one->ifa_addr == nullptr ? AF_UNSPEC : one->ifa_addr->sa_family;
    if (family != AF_INET && family != AF_INET6) continue;
    const socklen_t size = family == AF_INET ? sizeof(sockaddr_in) : sizeof(sockaddr_in6);
    char text[NI_MAXHOST];
    if (::getnameinfo(one->ifa_addr, size, text, sizeof text, nullptr, 0, NI_NUMERICHOST) != 0) continue;
    const std::string name(one->ifa_name, std::strcspn(one->ifa_name, ":"));  // without the label of an alias
    by_index.emplace(::if_nametoindex(name.c_str()), InterfaceAddress{.name = name,
                                                                      .address = {text, std::strcspn(text, "%")},
                                                                      .prefix = bits_of_netmask(one->ifa_netmask),
                                                                      .flags = names_of_interface_flags(one->ifa_flags),
                                                                      .has_default_route = name == routed});
  }
  ::freeifaddrs(all);
  std::vector<InterfaceAddress> out;
  out.reserve(by_index.size());
  for (auto& [index, one] : by_index) out.push_back(std::move(one));
  return out;
}

bool is_external_ipv4(const std::string& address) {
  return !address.contains(':') && !address.starts_with("127.") && !address.starts_with("169.254.");
}

std::vector<std::string> interface_addresses() {
  std::vector<std::string> out;
  for (const InterfaceAddress& one : network_interfaces()) {
    if (is_external_ipv4(one.address)) out.push_back(one.address);
  }
  return out;
}

std::string ip_address_bytes(const std::string& text) {
  const bool is_v6 = text.contains(':');
  std::string bytes(is_v6 ? 16 : 4, '\0');
  return ::inet_pton(is_v6 ? AF_INET6 : AF_INET, text.c_str(), bytes.data()) == 1 ? bytes : "";
}

bool is_same_host(const std::string& one, const std::string& other) {
  const Addresses first = look_up_host(one).value_or(Addresses());
  const Addresses second = look_up_host(other).value_or(Addresses());
  return std::ranges::find_first_of(first, second) != first.end();
}

}  // namespace witan::os
