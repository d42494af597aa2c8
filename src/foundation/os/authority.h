// Authority: makes certificates and revocation lists for `witan cert`. All keys are on the curve P-256, and all texts
// are in PEM format.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <vector>

#include "foundation/base/result.h"
#include "foundation/base/time.h"

namespace witan::os {

struct CertificateRequest {
  enum class Kind : uint8_t {
    Authority,
    Member,  // valid for servers and for clients
    Client,  // valid for clients only
  };

  Kind kind = Kind::Client;
  std::string name;                  // the common name, of 1 to 64 characters
  std::vector<std::string> hosts{};  // alternative names: host names and IP addresses
  WallTime begin{};
  WallTime end{};
  std::vector<std::string> permitted_domains{};  // as in x509::Subject
  std::string uri{};                             // a further alternative name; empty: none
};

struct CertifiedKey {
  std::string certificate;
  std::string key;
};

// Makes a key and its certificate, which `authority` signs; null: the new key signs. Error: Invalid, with the cause.
Result<CertifiedKey> make_certificate(const CertificateRequest& request, const CertifiedKey* authority);

struct Validity {
  WallTime begin;
  WallTime end;
};
// Error: Invalid, unless the texts are the certificate of an authority and its key.
Result<Validity> validity_of_authority(const CertifiedKey& authority);

// Returns a revocation list with the entries of `old_list`, which may be empty, and with `certificates`. Error:
// Invalid, also for a certificate or a list of another authority.
Result<std::string> make_revocation_list(const CertifiedKey& authority, const std::string& old_list,
                                         std::span<const std::string> certificates, WallTime now);

}  // namespace witan::os
