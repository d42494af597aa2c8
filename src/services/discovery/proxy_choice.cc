#include "services/discovery/proxy_choice.h"

#include <algorithm>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include <absl/strings/ascii.h>
#include <absl/strings/str_split.h>
#include <fmt/format.h>

#include "foundation/base/text.h"
#include "foundation/wire/dns.h"

namespace witan::discovery {
namespace {

// `network` is an address, or an address with "/BITS".
bool is_in_network(const std::string& ip, const std::string& network) {
  const size_t slash = network.find('/');
  const std::string first = wire::parse_ip(network.substr(0, slash));
  if (slash == std::string::npos || first.size() != ip.size()) return first == ip;
  const size_t bits = whole_text_as<size_t>(network.substr(slash + 1)).value_or(SIZE_MAX);
  if (bits > 8 * ip.size()) return false;
  for (size_t bit = 0; bit < bits; ++bit) {
    if (((ip[bit / 8] ^ first[bit / 8]) & (0x80 >> bit % 8)) != 0) return false;
  }
  return true;
}

bool is_excepted(const wire::HttpUrl& url, std::string entry) {
  if (entry == "*") return true;
  if (entry.ends_with(fmt::format(":{}", url.port)) && wire::parse_ip(entry).empty())
    entry = wire::host_of_authority(entry);
  if (const std::string ip = wire::parse_ip(url.host); !ip.empty()) return is_in_network(ip, entry);
  if (entry.starts_with("*.")) entry.erase(0, 1);
  return url.host == entry || url.host.ends_with(entry.starts_with('.') ? entry : '.' + entry);
}

}  // namespace

std::optional<wire::HttpUrl> proxy_for(const wire::HttpUrl& url, const ProxyVariables& variables) {
  const std::string& proxy = url.tls ? variables.https : variables.http;
  const std::vector<std::string> exceptions =
      absl::StrSplit("localhost,127.0.0.0/8,::1," + absl::AsciiStrToLower(variables.exceptions), absl::ByAnyChar(", "),
                     absl::SkipEmpty());
  if (proxy.empty() || std::ranges::any_of(exceptions, std::bind_front(is_excepted, url))) return std::nullopt;
  const Result<wire::HttpUrl> parsed = wire::parse_http_url(proxy.contains("://") ? proxy : "http://" + proxy);
  return parsed && !parsed->tls ? std::optional(*parsed) : std::nullopt;
}

}  // namespace witan::discovery
