// Contexts: connects with the addresses and credentials of one file, as `witan --context` does.
//
//   witan::Result<witan::Client> client = witan::connect_with_context("/etc/shop/shop.context");
#pragma once

#include <string>

#include "witan/client.h"
#include "witan/export.h"
#include "witan/result.h"

namespace witan {

// `context` is a path if it has a slash or ends in ".context", and else a name of `witan context list`. The empty text
// stands for WITAN_CONTEXT, or else for the selected context. No other function of the library reads a context.
//
// Reads the file, but waits for no server. The client follows later changes of the certificates in the file. When a
// server rejects the password or token, the client takes the present one from the file, if the file is whole and still
// for the same cluster and user. With keep_trying(), long-lived objects wait for that file.
// Errors: NotFound if there is no such name or no selection; Io; Invalid for a damaged file.
WITAN_API Result<Client> connect_with_context(const std::string& context = {});

}  // namespace witan
