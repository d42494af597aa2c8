// Chooses the proxy of a request by the rules of Go.
#pragma once

#include <optional>
#include <string>

#include "foundation/wire/url.h"

namespace witan::discovery {

// The values of HTTP_PROXY, HTTPS_PROXY and NO_PROXY; empty: not set.
struct ProxyVariables {
  std::string http;
  std::string https;
  std::string exceptions;
};

// Returns nothing for a direct connection: to loopback, to an exception, or if the proxy is no plain HTTP server.
std::optional<wire::HttpUrl> proxy_for(const wire::HttpUrl& url, const ProxyVariables& variables);

}  // namespace witan::discovery
