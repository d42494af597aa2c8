#include "recipes/messaging/library/group_network.h"

#include <utility>

#include "foundation/os/authority.h"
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

Result<std::string> make_member_credentials() {
  // The certificate is valid at any time, because it ends with its member, and the clocks of machines may differ.
  constexpr WallTime kYear2100{4'102'444'800'000};
  const os::CertificateRequest request{.kind = os::CertificateRequest::Kind::Member,
                                       .name = "witan-member",
                                       .hosts = {"witan-member"},
                                       .begin = {},
                                       .end = kYear2100};
  const os::CertifiedKey made = TRY(os::make_certificate(request, nullptr));
  return made.certificate + made.key;
}

Result<std::shared_ptr<os::TlsCredentials>> load_member_credentials(const std::string& published) {
  auto credentials =
      std::make_shared<os::TlsCredentials>(os::CertificateFiles{}, os::TlsUse::Server, std::vector<os::ClusterKey>());
  TRY(credentials->replace({.authorities = published, .certificate = published, .key = published}));
  return credentials;
}

std::unique_ptr<env::Network> group_network(env::Network& plain, std::shared_ptr<os::TlsCredentials> credentials) {
  if (credentials == nullptr) return nullptr;
  os::TlsPolicy policy{.ends = os::TlsPolicy::Ends::Group,
                       .client_certificates = os::ClientCertificates::Required,
                       .protocols = {"h2"},
                       .reloads_on_use = !credentials->files().certificate.empty()};
  return std::make_unique<os::CertificateNetwork>(plain, std::move(credentials), std::move(policy));
}

}  // namespace witan::library
