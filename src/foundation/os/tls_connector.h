// Connects, and makes the client's handshake. Private to os.
#pragma once

#include <memory>

#include "foundation/env/network.h"
#include "foundation/os/tls_stream.h"

namespace witan::os {

// As env::Network::connect(). If the other end does not know a cluster key of the role's context, the next key is
// offered on a new connection. A handshake that hangs is raced by one at the next address of the name, because the
// kernel of a frozen process still accepts connections.
void connect_with_tls(env::Network& below, env::Loop& loop, const env::Address& address, Duration timeout,
                      TlsStream::Role role, Function<void(Result<std::unique_ptr<env::Connection>>)> done);

}  // namespace witan::os
