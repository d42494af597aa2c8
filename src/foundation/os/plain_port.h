// Closes the connections that begin a TLS handshake on a port without TLS.
#pragma once

#include <string>
#include <vector>

#include "foundation/base/log.h"
#include "foundation/env/network.h"

namespace witan::os {

// Returns targets for Network::listen() that pass all connections to `targets` at once. A connection whose first bytes
// are TLS gets an answer in plain text, from which a client can tell its mistake, and ends without bytes for its owner.
// `port_name` is for the log: "the etcd port".
std::vector<env::AcceptTarget> refusing_tls(std::vector<env::AcceptTarget> targets, const std::string& port_name,
                                            const Logger& log);

}  // namespace witan::os
