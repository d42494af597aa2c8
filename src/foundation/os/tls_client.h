// TlsClient: how the library, the commands and the watches of a server connect to a port with certificates.
#pragma once

#include <memory>
#include <optional>
#include <string_view>
#include <utility>
#include <vector>

#include "foundation/env/network.h"
#include "foundation/os/certificate_files.h"
#include "foundation/os/tls_credentials.h"
#include "foundation/os/tls_policy.h"

namespace witan::os {

// A connection with these bytes among its first ones may use a member's reserve of descriptors (operator_reserve.h).
// With TLS, they are a further protocol of ALPN. In plain text, they are the eight bytes of a ping of HTTP/2.
inline constexpr std::string_view kOperatorMark = "witan-op";

// Each new connection uses the present contents of the files (TlsCredentials::refresh()). Copies share their
// credentials, and may be used on different threads.
class TlsClient {
 public:
  // Connects in plain text.
  TlsClient() = default;
  // Without `files`, the client connects in plain text. Error: Invalid, naming the file that cannot be used.
  static Result<TlsClient> load(std::optional<CertificateFiles> files, TlsPolicy policy);
  // The same for etcd's port.
  static Result<TlsClient> load_for_grpc(std::optional<CertificateFiles> files);

  bool uses_tls() const { return credentials_ != nullptr; }
  // Adds kOperatorMark to the handshakes. Only for short connections.
  void mark_as_operator() { policy_.protocols.emplace_back(kOperatorMark); }
  // As env::Network::connect(). `plain` must outlive the attempt.
  void connect(env::Network& plain, env::Loop& loop, const env::Address& address, Duration timeout,
               Function<void(Result<std::unique_ptr<env::Connection>>)> done) const;

 private:
  std::shared_ptr<TlsCredentials> credentials_;  // null: plain text
  TlsPolicy policy_;
};

// An env::Network that connects through a TlsClient, and cannot listen. `plain` must outlive this network.
class ClientNetwork final : public env::Network {
 public:
  ClientNetwork(env::Network& plain, TlsClient tls) : plain_(plain), tls_(std::move(tls)) {}

  bool uses_tls() const { return tls_.uses_tls(); }
  Result<std::unique_ptr<env::Listener>> listen(const env::Address& address,
                                                std::vector<env::AcceptTarget> targets) override;
  void connect(env::Loop& loop, const env::Address& address, Duration timeout,
               Function<void(Result<std::unique_ptr<env::Connection>>)> done) override {
    tls_.connect(plain_, loop, address, timeout, std::move(done));
  }

 private:
  env::Network& plain_;
  const TlsClient tls_;
};

}  // namespace witan::os
