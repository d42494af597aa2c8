// Revocations: the certificates that revocation lists (RFC 5280, 5) name. Private to os.
#pragma once

#include <set>
#include <string>

#include "foundation/base/result.h"
#include "foundation/os/certificate_files.h"

struct x509_st;

namespace witan::os {

// The operator supplies the file, so the signatures and dates of the lists are not checked. A list that is out of date
// would otherwise lock all clients out.
class Revocations {
 public:
  // Reads one list in DER format, or any number in PEM format. Error: Invalid, with the file and the cause.
  static Result<Revocations> read(const std::string& path, CertificateRules rules);

  bool contains(const x509_st* certificate) const;
  // The further rule of CertificateRules::Etcd. Only for the certificates that the other end has sent, because the
  // serial number of a trusted root is often that of a client, too.
  bool contains_serial_of(const x509_st* certificate) const;

 private:
  std::set<std::string> revoked_;  // issuer and serial number
  std::set<std::string> serials_;  // that count for every issuer
};

}  // namespace witan::os
