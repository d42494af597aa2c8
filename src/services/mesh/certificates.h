// Makes the keys and certificates of the mesh, and encrypts keys, with OpenSSL. Keys and certificates are in PEM.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include <vector>
#include "foundation/base/result.h"
#include "foundation/base/time.h"

namespace witan::mesh {

// On the curve P-256, P-384 or P-521.
struct KeyPair {
  std::string private_key;
  std::string public_key;
  uint32_t bits = 0;
  std::string id;  // as Certificate::key_id
};
// Error of both: Invalid, for another size or another kind of key.
Result<KeyPair> make_key_pair(uint32_t bits = 256);
Result<KeyPair> read_key_pair(std::string_view private_key);

struct CertificateOrder {
  enum class Kind : uint8_t { Root, Intermediate, Leaf };
  Kind kind = Kind::Leaf;
  std::string name;  // the common name; cut at 64 bytes
  std::string uri;
  std::string public_key;
  WallTime now;
  Duration lifetime{};  // ends with the certificate of the issuer at the latest
  std::vector<std::string> hosts{};
};

struct Certificate {
  std::string pem;
  std::string fingerprint;  // SHA-1 of the certificate: "ab:cd:..."
  std::string key_id;       // SHA-1 of the public key, in the same form
  uint64_t serial = 0;
  WallTime begin;  // a minute before the order, for clocks that are behind
  WallTime end;
};

struct Issuer {
  std::string_view certificate;  // empty: the certificate is self-signed
  std::string_view private_key;
};

// Errors: Invalid, for the public key; Refused, if the issuer is unreadable or has expired.
Result<Certificate> issue(const CertificateOrder& order, const Issuer& issuer);

}  // namespace witan::mesh
