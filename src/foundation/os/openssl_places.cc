#include "foundation/os/openssl_places.h"

#include <array>
#include <cstdlib>
#include <string>

#include <openssl/x509.h>
#include <unistd.h>

namespace witan::os {

std::string system_authorities_file() {
  // NOLINTNEXTLINE(concurrency-mt-unsafe): Witan sets no variable
  if (const char* const chosen = std::getenv(X509_get_default_cert_file_env())) return chosen;
  const std::array places = {
      X509_get_default_cert_file(),
      "/etc/ssl/certs/ca-certificates.crt",                 // Debian, Ubuntu, Arch
      "/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem",  // Fedora, Red Hat, Amazon Linux
      "/etc/pki/tls/certs/ca-bundle.crt",                   // their older name
      "/etc/ssl/ca-bundle.pem",                             // SUSE
      "/etc/ssl/cert.pem",
  };
  for (const char* const place : places) {
    if (::access(place, R_OK) == 0) return place;
  }
  return {};
}

}  // namespace witan::os
