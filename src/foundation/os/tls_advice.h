// Tells the user of a client what to do after TLS has failed. Private to os.
#pragma once

#include <string>

#include "foundation/os/tls_stream.h"

namespace witan::os {

// Returns `cause` as a rejection with advice (foundation/env/tls_rejection.h) if a client with certificates will fail
// in the same way until a file or a setting changes. Otherwise returns `cause`. Requires: the failure is OpenSSL's last
// error.
std::string with_tls_advice(std::string cause, const ssl_st* ssl, const TlsStream::Role& role);

}  // namespace witan::os
