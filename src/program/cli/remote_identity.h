// The identity of a command of `consul` in the datacenter of its flag -datacenter.
#pragma once

#include "foundation/http/consul_client.h"

namespace witan::cli {

// Error: Refused, if the other datacenter ignores the caller's credentials. Consul's API omits hidden rows without an
// error, so an empty list would otherwise look like an empty datacenter. Blocks for up to two requests.
Result<> check_known_in_datacenter(const http::ConsulClient& client);

}  // namespace witan::cli
