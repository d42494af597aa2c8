// The network between the programs of a group.
//
// On a secured cluster, each member makes a self-signed certificate, and publishes the certificate with its private key
// in the group's keys. Both ends of a call present that certificate. So only programs that may read the group can call
// the member, and any gRPC library can do so.
#pragma once

#include <memory>
#include <string>

#include "foundation/env/network.h"
#include "foundation/os/tls_credentials.h"
#include "witan/messenger.h"

namespace witan::library {

// Returns null if no file is set. Error: Invalid, naming the file or the missing option.
Result<std::shared_ptr<os::TlsCredentials>> load_group_credentials(const MessengerTls& tls);

// Returns a new messaging::Member::credentials. Error: Invalid if OpenSSL fails.
Result<std::string> make_member_credentials();
// Error: Invalid.
Result<std::shared_ptr<os::TlsCredentials>> load_member_credentials(const std::string& published);

// Returns `plain` with TLS; null without credentials. `plain` must outlive the result and its connection attempts.
std::unique_ptr<env::Network> group_network(env::Network& plain, std::shared_ptr<os::TlsCredentials> credentials);

}  // namespace witan::library
