// ClientTls: the TLS of a command that makes its own connections.
#pragma once

#include <memory>
#include <utility>

#include "base/result.h"
#include "env/network.h"
#include "os/certificate_network.h"

namespace witan::cli {

// Copies share their credentials, and may be used on different threads.
struct ClientTls {
  std::shared_ptr<os::TlsCredentials> credentials{};  // null: plain text
  os::TlsPolicy policy{};

  // As env::Network::connect(). `plain` must outlive the attempt.
  void connect(env::Network& plain, env::Loop& loop, const env::Address& address, Duration timeout,
               Function<void(Result<std::unique_ptr<env::Connection>>)> done) const {
    if (credentials == nullptr) return plain.connect(loop, address, timeout, std::move(done));
    os::CertificateNetwork(plain, credentials, policy).connect(loop, address, timeout, std::move(done));
  }
};

}  // namespace witan::cli
