// The identity of a command of `consul` in the datacenter of its flag -datacenter.
#pragma once

#include "foundation/http/consul_client.h"

namespace witan::cli {

// Prints a warning if the other datacenter takes the caller for anonymous. Consul's API omits hidden rows without an
// error, so an empty list would otherwise look like an empty datacenter. Blocks for one request.
void warn_if_anonymous_in_datacenter(const http::ConsulClient& client);

}  // namespace witan::cli
