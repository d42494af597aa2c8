// make_root_certificate(): creates a self-signed certificate of an authority, with OpenSSL.
#pragma once

#include <string>

#include "base/result.h"
#include "base/time.h"

namespace witan {

struct RootCertificate {
  std::string pem;
  std::string fingerprint;  // SHA-1 of the certificate: "ab:cd:..."
  std::string key_id;       // SHA-1 of the public key, in the same form
};

// The certificate has the serial number 1, a new P-256 key, and `uri` as its alternative name. The private key is
// discarded, so nothing else can be signed. Error: Io, if OpenSSL fails.
Result<RootCertificate> make_root_certificate(const std::string& name, const std::string& uri, WallTime from,
                                              WallTime until);

}  // namespace witan
