// The rules for a host name that stands for several members.
//
// Network::connect() resolves the name for each connection, and begins at another address than the last time. So a
// client passes a useless member by connecting to the name again, up to attempts_for() times. A client that needs
// several connections stays with a good member through at_same_machine(). The host always remains the name, which TLS
// therefore verifies.
#pragma once

#include <cstddef>
#include <span>

#include "foundation/env/address.h"
#include "foundation/env/network.h"

namespace witan::env {

// A member that cannot serve refuses new connections for at most 3 s, and without a quorum all members may do so at
// once. So a client repeats refused connections for this time, before it reports that no member runs.
inline constexpr Duration kOutwaitRefusal = milliseconds(3500);

// False for an IP address, for localhost and for a Unix socket.
bool may_name_several(const Address& address);

// Returns the number of connections that a client should try before it gives up. A client takes `servers` in turn.
size_t attempts_for(const Address& server);
size_t attempts_for(std::span<const Address> servers);

// Returns an address whose connections go to the machine of `reached`, which is the peer of a connection to `server`.
// They go to another machine if that machine takes no connection, or no longer has the name.
Address at_same_machine(Address server, const PeerInfo& reached);

}  // namespace witan::env
