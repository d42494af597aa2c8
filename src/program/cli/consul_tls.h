// Reads the flags and variables for TLS of Consul's commands.
#pragma once

#include <string_view>

#include "foundation/base/result.h"
#include "foundation/os/tls_client.h"
#include "program/cli/go_flags.h"

namespace witan::cli {

inline constexpr std::string_view kConsulTlsFlags =
    "ca-file=FILE ca-path=DIRECTORY client-cert=FILE client-key=FILE tls-server-name=NAME";

// As in Consul, TLS is used only if `address` begins with https:// or CONSUL_HTTP_SSL is true. Error: Invalid.
Result<os::TlsClient> read_consul_tls(const GoFlags& flags, std::string_view address);

}  // namespace witan::cli
