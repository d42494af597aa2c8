#include "foundation/env/address.h"

#include <charconv>

#include <absl/strings/match.h>
#include <fmt/format.h>

namespace witan::env {

bool Address::is_localhost() const {
  return absl::EqualsIgnoreCase(host, "localhost") || absl::EqualsIgnoreCase(host, "localhost.");
}

bool Address::is_loopback() const {
  constexpr std::string_view kMapped = "::ffff:";
  const std::string_view ipv4 = std::string_view(host).substr(host.starts_with(kMapped) ? kMapped.size() : 0);
  const bool is_numeric = ipv4.find_first_not_of("0123456789.") == std::string_view::npos;
  return is_localhost() || host == "::1" || (is_numeric && ipv4.starts_with("127."));
}

std::string Address::text() const {
  if (host.contains('/')) return "unix://" + host;
  return host.find(':') == std::string::npos ? fmt::format("{}:{}", host, port) : fmt::format("[{}]:{}", host, port);
}

Result<Address> parse_address(std::string_view text) {
  const auto bad = [&](std::string_view why) {
    return fail(Code::Invalid,
                fmt::format("'{}' is not an address: {}; write host:port, such as 127.0.0.1:2379", text, why));
  };
  std::string_view rest = text;
  if (rest.starts_with("https://"))
    return bad("https:// is not possible here, because the settings for certificates select TLS");
  if (rest.starts_with("http://")) rest.remove_prefix(7);
  if (rest.ends_with('/')) rest.remove_suffix(1);
  const size_t colon = rest.rfind(':');
  if (colon == std::string_view::npos) return bad("the port is missing");
  std::string_view host = rest.substr(0, colon);
  const std::string_view digits = rest.substr(colon + 1);
  if (host.starts_with('[') && host.ends_with(']')) {
    host = host.substr(1, host.size() - 2);
  } else if (host.find(':') != std::string_view::npos) {
    return bad("an IPv6 address needs brackets");
  }
  if (host.empty()) return bad("the host is missing");
  if (host.find_first_of("/@ ,=") != std::string_view::npos) return bad("the host contains an invalid character");
  Address address{.host = std::string(host), .port = 0};
  const auto [end, error] = std::from_chars(digits.data(), digits.data() + digits.size(), address.port);
  if (digits.empty() || error != std::errc() || end != digits.data() + digits.size()) {
    return bad("the port is not a number from 0 to 65535");
  }
  return address;
}

}  // namespace witan::env
