// The SPIFFE identity of a service, as Consul writes it: spiffe://<trust domain>/ns/default/dc/<datacenter>/svc/<name>.
#pragma once

#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "foundation/base/result.h"

namespace witan::mesh {

struct Identity {
  std::string trust_domain;
  std::string datacenter;
  std::string service;

  std::string uri() const;
};

// Accepts 1 to 256 letters, digits, '-', '_' and '.', which a URI need not escape. Error: Invalid.
Result<> check_service_name(std::string_view name);
// Nullopt if the text is not the identity of a service.
std::optional<Identity> parse_identity(std::string_view uri);
// The identity among the names of a certificate. Nullopt unless there is exactly one.
std::optional<Identity> identity_among(std::span<const std::string> names);

}  // namespace witan::mesh
