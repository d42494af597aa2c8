// The credentials of a context, as a Client takes them.
#pragma once

#include <string>

#include "foundation/os/files/contexts.h"
#include "witan/client.h"

namespace witan::library {

// Error: Invalid, for the timeout.
Result<ClientOptions> options_of(const os::Context& context);

// Adds a login token or the secret of a Consul token to all later requests of a client without a user.
void use_token(const Client& client, std::string token);

}  // namespace witan::library
