#include "foundation/os/openssl_places.h"

#include <array>
#include <cstdlib>
#include <filesystem>
#include <string>

#include <dlfcn.h>
#include <openssl/crypto.h>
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

std::string openssl_providers_folder() {
  // NOLINTNEXTLINE(concurrency-mt-unsafe): Witan sets no variable
  if (std::getenv("OPENSSL_MODULES") != nullptr) return {};
  // The text of the version is a constant inside libcrypto, so its address identifies the file of that library.
  Dl_info library{};
  if (::dladdr(OpenSSL_version(OPENSSL_VERSION), &library) == 0) return {};
  const std::string folder = std::filesystem::path(library.dli_fname).replace_filename("ossl-modules");
  return ::access(folder.c_str(), X_OK) == 0 ? folder : "";
}

}  // namespace witan::os
