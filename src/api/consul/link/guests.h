// A guest is a client agent that uses TLS on the peer port without a certificate (env::PeerInfo::is_guest).
#pragma once

#include <optional>
#include "api/consul/context.h"
#include "api/consul/reply.h"

namespace witan::api::consul {

// With auto_encrypt, each request of a guest needs the right with which an agent of Consul gets its certificate:
// node:write on its own node. Returns the answer to a request without that right.
std::optional<Reply> refuse_guest(const wire::Http1Request& http, const env::PeerInfo& peer, Context& context);

}  // namespace witan::api::consul
