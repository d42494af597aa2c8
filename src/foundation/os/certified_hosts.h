// Compares the certificate of another member with its host, as etcd and ZooKeeper do. A certificate fits if it has the
// address, a name that resolves to the address, or a pattern for the name of the address.
#pragma once

#include <memory>
#include <string>

#include "foundation/base/log.h"
#include "foundation/env/network.h"
#include "foundation/os/tls_credentials.h"
#include "foundation/os/tls_policy.h"

namespace witan::os {

// The names in the own certificate, which the credentials must have.
env::PeerInfo own_names(const TlsCredentials& credentials);

// True if the certificate fits `host`, a name or an address. May block for DNS.
bool fits_host(const env::PeerInfo& certificate, const std::string& host);

// Returns a network that passes on only the connections of `secure` whose certificates fit. A fit is remembered, so
// that members can connect again while DNS is down. `secure` must outlive the result, and the result all loops that use
// it.
std::unique_ptr<env::Network> comparing_hosts(env::Network& secure, ComparedHosts compared, const Logger& log);

}  // namespace witan::os
