// The implementation of env::DatagramSocket.
#pragma once

#include <memory>

#include "foundation/base/result.h"
#include "foundation/env/address.h"
#include "foundation/env/datagram_socket.h"
#include "foundation/env/loop.h"

namespace witan::os {

// Binds a socket for `loop`, which must be an os::Loop and outlive the socket. The host must be an IP address; "::"
// includes IPv4. From any thread. Error: Io, naming the address.
Result<std::unique_ptr<env::DatagramSocket>> bind_udp(env::Loop& loop, const env::Address& address);

}  // namespace witan::os
