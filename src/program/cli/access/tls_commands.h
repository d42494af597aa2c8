// `consul keygen` and `consul tls`, which need no server. The files have Consul's names, in the current directory.
#pragma once

#include "program/cli/consul_actions.h"

namespace witan::cli {

Result<int> consul_keygen(const ConsulClient& client, const GoFlags& flags);
Result<int> consul_create_authority(const ConsulClient& client, const GoFlags& flags);
Result<int> consul_create_certificate(const ConsulClient& client, const GoFlags& flags);

}  // namespace witan::cli
