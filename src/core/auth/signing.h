// Signatures and random bytes for tokens, computed by OpenSSL.
#pragma once

#include <cstddef>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "foundation/base/result.h"

namespace witan::auth {

// Bytes from the system's generator for keys.
std::string random_secret(size_t bytes);
// HMAC-SHA-256: 32 bytes.
std::string keyed_digest(std::string_view key, std::string_view message);
// Compares in a time that does not depend on the content.
bool same_secret(std::string_view a, std::string_view b);

// Signs and verifies with one algorithm of JSON Web Signatures (RFC 7518, 3.1; RFC 8037). May be used on any thread.
class Signer {
 public:
  struct Keys {
    std::string private_key;  // in PEM, or the secret of HS256 to HS512; empty: the signer only verifies
    std::string public_key;   // in PEM; empty: derived from the private key
  };

  // `algorithm` is HS, RS, PS or ES with 256, 384 or 512, or EdDSA. Error: Invalid, with the cause.
  static Result<std::shared_ptr<const Signer>> make(std::string_view algorithm, const Keys& keys);
  virtual ~Signer() = default;

  virtual const std::string& algorithm() const = 0;
  // Nullopt without a private key.
  virtual std::optional<std::string> sign(std::string_view message) const = 0;
  virtual bool verifies(std::string_view message, std::string_view signature) const = 0;
};

}  // namespace witan::auth
