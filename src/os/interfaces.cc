#include "os/interfaces.h"

#include <ifaddrs.h>
#include <netdb.h>
#include <netinet/in.h>

namespace witan::os {

std::vector<std::string> interface_addresses() {
  std::vector<std::string> out;
  ifaddrs* all = nullptr;
  if (::getifaddrs(&all) != 0) return out;
  for (const ifaddrs* one = all; one != nullptr; one = one->ifa_next) {
    if (one->ifa_addr == nullptr || one->ifa_addr->sa_family != AF_INET) continue;
    char text[NI_MAXHOST];
    if (::getnameinfo(one->ifa_addr, sizeof(sockaddr_in), text, sizeof text, nullptr, 0, NI_NUMERICHOST) != 0) continue;
    const std::string address = text;
    if (!address.starts_with("127.") && !address.starts_with("169.254.")) out.push_back(address);
  }
  ::freeifaddrs(all);
  return out;
}

}  // namespace witan::os
