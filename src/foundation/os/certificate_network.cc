#include "foundation/os/certificate_network.h"

#include <string>
#include <utility>

#include "foundation/os/handshakes.h"
#include "foundation/os/tls_connector.h"
#include "foundation/os/tls_stream.h"

namespace witan::os {
namespace {

TlsStream::Role current_role(const std::shared_ptr<TlsCredentials>& credentials,
                             const std::shared_ptr<const TlsPolicy>& policy) {
  if (policy->reloads_on_use) {
    if (const Result<> done = credentials->refresh(); !done) policy->log.warn("{}", done.error().message);
  }
  const uint64_t generation = credentials->generation();  // before the context, so that no reload is missed
  std::shared_ptr<const TlsContext> context = credentials->context();
  return {.context = *context,
          .protocol = policy->protocols.empty() ? "" : policy->protocols.front(),
          .policy = policy,
          .credentials = credentials,
          .owner = context,
          .generation = generation};
}

class CertificateListener final : public env::Listener {
 public:
  CertificateListener(std::unique_ptr<env::Listener> below, std::vector<std::shared_ptr<Handshakes>> loops)
      : below_(std::move(below)), loops_(std::move(loops)) {}
  ~CertificateListener() override {
    for (const auto& handshakes : loops_) handshakes->stop();
  }
  CertificateListener(const CertificateListener&) = delete;
  CertificateListener& operator=(const CertificateListener&) = delete;

  env::Address local() const override { return below_->local(); }

 private:
  const std::unique_ptr<env::Listener> below_;
  const std::vector<std::shared_ptr<Handshakes>> loops_;
};

}  // namespace

CertificateNetwork::CertificateNetwork(env::Network& below, std::shared_ptr<TlsCredentials> credentials,
                                       TlsPolicy policy)
    : below_(below), credentials_(std::move(credentials)),
      policy_(std::make_shared<const TlsPolicy>(std::move(policy))) {}

Result<std::unique_ptr<env::Listener>> CertificateNetwork::listen(const env::Address& address,
                                                                  std::vector<env::AcceptTarget> targets) {
  std::vector<std::shared_ptr<Handshakes>> loops;
  loops.reserve(targets.size());
  for (env::AcceptTarget& target : targets) {
    env::Loop* const loop = target.loop;
    loops.push_back(Handshakes::make(std::move(target), policy_));
    target = {loop, [handshakes = loops.back(), credentials = credentials_,
                     policy = policy_](std::unique_ptr<env::Connection> connection) {
                handshakes->accept(std::move(connection), current_role(credentials, policy));
              }};
  }
  auto listener = TRY(below_.listen(address, std::move(targets)));
  return std::make_unique<CertificateListener>(std::move(listener), std::move(loops));
}

void CertificateNetwork::connect(env::Loop& loop, const env::Address& address, Duration timeout,
                                 Function<void(Result<std::unique_ptr<env::Connection>>)> done) {
  TlsStream::Role role = current_role(credentials_, policy_);
  role.is_client = true;
  role.server_name = policy_->server_name.empty() ? address.host : policy_->server_name;
  role.verify = policy_->verifies_server;
  connect_with_tls(below_, loop, address, timeout, std::move(role), std::move(done));
}

}  // namespace witan::os
