// Applies a TlsPolicy to a connection of OpenSSL, and reads the verified certificate of the other end. Private to os.
#pragma once

#include <string_view>

#include "foundation/env/network.h"
#include "foundation/os/revocations.h"

struct ssl_st;
struct ssl_ctx_st;

namespace witan::os {

// Must be called for each context whose connections may have a policy.
void enable_policies(ssl_ctx_st* context);
// Lets the accepted connections of `context` choose among the protocols of their policies.
void enable_protocol_choice(ssl_ctx_st* context);

// Lets the connections of `context`, which must have policies, agree on TlsPolicy::own_protocol.
void enable_own_protocol(ssl_ctx_st* context);

// Requires: the application data of `ssl` is a TlsStream::Role with a policy.
void apply_policy(ssl_st* ssl);

// Returns `below` with the results of the finished handshake. Only a verified certificate sets the names.
env::PeerInfo describe_peer(const ssl_st* ssl, env::PeerInfo below);

// Whether `name` is the common name or an alternative name of the peer.
bool has_certified_name(const env::PeerInfo& peer, std::string_view name);

// The names in the own certificate of `context`, which must have one.
env::PeerInfo describe_self(const ssl_ctx_st* context);

// A pattern may begin with the label "*", which stands for one label.
bool matches_host(std::string_view pattern, std::string_view host);

// Whether a certificate in the verified chain of the other end is revoked.
bool is_peer_revoked(const ssl_st* ssl, const Revocations& revocations);

}  // namespace witan::os
