#include "client/library/client_config.h"

#include <algorithm>
#include <string_view>
#include <utility>

namespace witan::library {
namespace {

constexpr std::string_view kWithTls = "https://";
constexpr std::string_view kWithoutTls = "http://";

struct Endpoints {
  std::vector<env::Address> addresses;
  bool use_tls = false;
};

Result<Endpoints> parse_endpoints(std::string_view text, bool has_certificates) {
  Endpoints endpoints;
  for (;;) {
    const size_t comma = text.find(',');
    std::string_view endpoint = text.substr(0, comma);
    endpoint.remove_prefix(std::min(endpoint.find_first_not_of(' '), endpoint.size()));
    endpoint.remove_suffix(endpoint.size() - (endpoint.find_last_not_of(' ') + 1));
    if (has_certificates && endpoint.starts_with(kWithoutTls)) {
      return fail(Code::Invalid, "http:// does not use the certificates of the options: write https://");
    }
    const bool use_tls = has_certificates || endpoint.starts_with(kWithTls);
    if (!endpoints.addresses.empty() && use_tls != endpoints.use_tls) {
      return fail(Code::Invalid, "either all endpoints must begin with https://, or none");
    }
    endpoints.use_tls = use_tls;
    if (endpoint.starts_with(kWithTls)) endpoint.remove_prefix(kWithTls.size());
    endpoints.addresses.push_back(TRY(env::parse_address(endpoint)));
    if (comma == std::string_view::npos) return endpoints;
    text.remove_prefix(comma + 1);
  }
}

Result<client::User> parse_user(const std::string& text) {
  const size_t colon = text.find(':');
  if (colon == 0 || colon == std::string::npos) {
    return fail(Code::Invalid, "the option user must have the form name:password");
  }
  return client::User{.name = text.substr(0, colon), .password = text.substr(colon + 1)};
}

}  // namespace

Result<ClientConfig> parse_client_config(const std::string& endpoints, const ClientOptions& options) {
  if (options.cert.empty() != options.key.empty()) {
    return fail(Code::Invalid, "the options cert and key must be set together");
  }
  Endpoints parsed = TRY(parse_endpoints(endpoints, !options.cacert.empty() || !options.cert.empty()));
  ClientConfig config{.endpoints = std::move(parsed.addresses)};
  if (parsed.use_tls) {
    config.certificates =
        os::CertificateFiles{.authorities = options.cacert, .certificate = options.cert, .key = options.key};
  }
  if (!options.user.empty()) config.user = TRY(parse_user(options.user));
  return config;
}

}  // namespace witan::library
