// The credentials of a context, as a Client takes them.
#pragma once

#include "client/connection/api.h"
#include "foundation/os/files/contexts.h"
#include "witan/client.h"

namespace witan::library {

// Error: Invalid, for the timeout.
Result<ClientOptions> options_of(const os::Context& context);

// Makes `api` read the file again whenever a server rejects the password, or without a user the token. Sets that token.
void follow_context(client::Api& api, const os::Context& context);

}  // namespace witan::library
