// ClientConfig: the parsed arguments of a Client.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "client/connection/login.h"
#include "foundation/base/result.h"
#include "foundation/env/address.h"
#include "foundation/os/certificate_files.h"
#include "witan/client.h"

namespace witan::library {

struct ClientConfig {
  std::vector<env::Address> endpoints;                    // at least one
  std::optional<os::CertificateFiles> certificates = {};  // empty: connections without TLS
  std::optional<client::User> user = {};
};

// Errors: Invalid, with the reason.
Result<ClientConfig> parse_client_config(const std::string& endpoints, const ClientOptions& options);

}  // namespace witan::library
