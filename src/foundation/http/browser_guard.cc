#include "foundation/http/browser_guard.h"

#include <algorithm>

#include <absl/strings/match.h>

#include "foundation/wire/dns.h"
#include "foundation/wire/url.h"

namespace witan::http {

bool has_foreign_origin(std::string_view origin, std::string_view host) {
  return !origin.empty() && origin != "http://" + std::string(host) && origin != "https://" + std::string(host);
}

bool has_foreign_host(std::string_view host, const env::PeerInfo& peer, std::span<const std::string> own_names) {
  const std::string name = wire::host_of_authority(host);
  if (peer.encrypted || name.empty() || name == "localhost" || !wire::parse_ip(name).empty()) return false;
  return std::ranges::none_of(own_names, [&](const std::string& own) { return absl::EqualsIgnoreCase(own, name); });
}

}  // namespace witan::http
