// Rules of the handshake: each side decides whether to accept the other's Hello (core M1). Pure functions.
#pragma once

#include <optional>
#include <string>

#include "core/peer/codec.h"
#include "core/peer/peer.h"

namespace witan::peer {

// Returns the reason to refuse an incoming connection, as a message for the caller's operator, or nothing to accept it.
// `record` is the caller's record in the membership, null if there is none; `removed` tells that the caller was
// removed. An unknown member is accepted, because its membership may be newer than this one (core M1).
std::optional<std::string> refuse_caller(const Hello& self, const Greeting& caller, const PeerRecord* record,
                                         bool removed, bool has_cluster_file = false);

// Returns the reason for the caller to close the connection after the answer, or nothing to accept it.
std::optional<std::string> refuse_callee(const Greeting& said, const Hello& answer, const PeerRecord* record);

}  // namespace witan::peer
