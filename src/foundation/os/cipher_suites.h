// Converts the names of cipher suites for TlsPolicy::ciphers.
#pragma once

#include <string>
#include <vector>

#include "foundation/base/result.h"

namespace witan::os {

// `names` are those of IANA or Go: "TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256". As in Go, the suites of TLS 1.3 cannot be
// chosen, so the result is empty if all names are of that version. Error: Invalid, with the unknown name.
Result<std::string> cipher_list_of(const std::vector<std::string>& names);

}  // namespace witan::os
