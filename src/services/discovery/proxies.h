// Reads and writes the field Proxy of a service in Consul's API.
#pragma once

#include <string>
#include <string_view>

#include "foundation/wire/json.h"
#include "services/registry/records.h"

namespace witan::discovery {

inline constexpr std::string_view kProxyKind = "connect-proxy";
inline constexpr std::string_view kSidecarSuffix = "-sidecar-proxy";
inline constexpr size_t kMaxUpstreams = 256;

// Sets `unsupported` to the name of a field for a feature that Witan lacks, unless the field is blank.
registry::Proxy read_proxy(wire::Json in, std::string_view& unsupported);
// Checks the numbers that the proxy reads in an object Config, which may be the empty text. Other fields have a free
// form. Error: Invalid.
Result<> validate_proxy_config(std::string_view json);
// For an instance with a proxy. Error: Invalid, with Consul's text.
Result<> validate_proxy(const registry::Service& service);
std::string proxy_json(const registry::Proxy& proxy);

}  // namespace witan::discovery
