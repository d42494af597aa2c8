// The network between the programs of a group.
#pragma once

#include <memory>

#include "foundation/env/network.h"
#include "foundation/os/tls_credentials.h"
#include "witan/messenger.h"

namespace witan::library {

// Returns null if no file is set. Error: Invalid, naming the file or the missing option.
Result<std::shared_ptr<os::TlsCredentials>> load_group_credentials(const MessengerTls& tls);

// Returns `plain` with TLS; null without credentials. `plain` must outlive the result and its connection attempts.
std::unique_ptr<env::Network> group_network(env::Network& plain, std::shared_ptr<os::TlsCredentials> credentials);

}  // namespace witan::library
