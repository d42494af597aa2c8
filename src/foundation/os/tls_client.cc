#include "foundation/os/tls_client.h"

#include "foundation/os/certificate_network.h"

namespace witan::os {

Result<TlsClient> TlsClient::load(std::optional<CertificateFiles> files, TlsPolicy policy) {
  TlsClient client;
  if (!files) return client;
  client.credentials_ = TRY(TlsCredentials::load(*std::move(files), TlsUse::Client));
  client.policy_ = std::move(policy);
  client.policy_.reloads_on_use = true;
  return client;
}

// gRPC servers refuse a client that does not offer "h2".
Result<TlsClient> TlsClient::load_for_grpc(std::optional<CertificateFiles> files) {
  return load(std::move(files), {.protocols = {"h2"}});
}

void TlsClient::connect(env::Network& plain, env::Loop& loop, const env::Address& address, Duration timeout,
                        Function<void(Result<std::unique_ptr<env::Connection>>)> done) const {
  if (!uses_tls()) return plain.connect(loop, address, timeout, std::move(done));
  CertificateNetwork(plain, credentials_, policy_).connect(loop, address, timeout, std::move(done));
}

Result<std::unique_ptr<env::Listener>> ClientNetwork::listen(const env::Address& address,
                                                             std::vector<env::AcceptTarget>) {
  return fail(Code::Invalid, "a client cannot listen on " + address.text());
}

}  // namespace witan::os
