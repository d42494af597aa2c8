// CertificateNetwork: an env::Network whose connections use TLS 1.2 or 1.3 with certificates that can be reloaded.
#pragma once

#include <memory>
#include <vector>

#include "foundation/env/network.h"
#include "foundation/os/tls_credentials.h"
#include "foundation/os/tls_policy.h"

namespace witan::os {

// A listener makes each handshake on the loop of its target, and passes the connection on afterwards. New connections
// use the current contents of the credentials. An open connection ends at its next read or write after the certificate
// of its other end was revoked.
//
// Listeners and connection attempts may outlive this network, but not `below`. Unfinished handshakes belong to their
// loops.
class CertificateNetwork final : public env::Network {
 public:
  // listen() requires credentials with TlsUse::Server.
  CertificateNetwork(env::Network& below, std::shared_ptr<TlsCredentials> credentials, TlsPolicy policy);

  Result<std::unique_ptr<env::Listener>> listen(const env::Address& address,
                                                std::vector<env::AcceptTarget> targets) override;
  void connect(env::Loop& loop, const env::Address& address, Duration timeout,
               Function<void(Result<std::unique_ptr<env::Connection>>)> done) override;

 private:
  env::Network& below_;
  const std::shared_ptr<TlsCredentials> credentials_;
  const std::shared_ptr<const TlsPolicy> policy_;
};

}  // namespace witan::os
