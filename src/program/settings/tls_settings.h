// The settings of TlsConfig as flags, and the checks of their combinations.
#pragma once

#include <span>

#include "program/settings/config.h"

namespace witan::config {

// The settings of `witan serve`.
std::span<const Setting> tls_settings();
// The settings of `witan agent`.
std::span<const Setting> agent_tls_settings();

// May be called more than once. Errors: Invalid.
Result<> check_tls(Config& config);

// DNS has no certificates, so this turns its port off if a port demands client certificates. Called after check_tls(),
// unless the operator has named the port of DNS.
void close_dns_beside_client_certificates(Config& config);

}  // namespace witan::config
