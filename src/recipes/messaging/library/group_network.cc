#include "recipes/messaging/library/group_network.h"

#include <utility>

#include "foundation/os/certificate_network.h"

namespace witan::library {

Result<std::shared_ptr<os::TlsCredentials>> load_group_credentials(const MessengerTls& tls) {
  if ((tls.cacert + tls.cert + tls.key + tls.crl).empty()) return std::shared_ptr<os::TlsCredentials>();
  if (tls.cacert.empty() || tls.cert.empty() || tls.key.empty()) {
    return fail(Code::Invalid, "calls with TLS need all of cacert, cert and key");
  }
  return os::TlsCredentials::load(
      {.authorities = tls.cacert, .certificate = tls.cert, .key = tls.key, .revocations = tls.crl}, os::TlsUse::Server);
}

std::unique_ptr<env::Network> group_network(env::Network& plain, std::shared_ptr<os::TlsCredentials> credentials) {
  if (credentials == nullptr) return nullptr;
  os::TlsPolicy policy{.ends = os::TlsPolicy::Ends::Group,
                       .client_certificates = os::ClientCertificates::Required,
                       .protocols = {"h2"},
                       .reloads_on_use = true};
  return std::make_unique<os::CertificateNetwork>(plain, std::move(credentials), std::move(policy));
}

}  // namespace witan::library
