#include "foundation/os/certificate_network.h"

#include <algorithm>
#include <atomic>
#include <map>
#include <string>
#include <utility>

#include "foundation/base/refusal_log.h"
#include "foundation/os/tls_connector.h"
#include "foundation/os/tls_stream.h"

namespace witan::os {
namespace {

constexpr Duration kAlertLinger = seconds(1);  // a refused connection stays open so long, so that the alert arrives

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

// The unfinished handshakes of one listener on one loop. A timer of that loop owns each stream, because this object
// can be destroyed on any thread.
class Handshakes {
 public:
  Handshakes(env::AcceptTarget target, std::shared_ptr<TlsCredentials> credentials,
             std::shared_ptr<const TlsPolicy> policy)
      : loop_(*target.loop), on_accept_(std::move(target.on_accept)), credentials_(std::move(credentials)),
        policy_(std::move(policy)), refusals_(policy_->log, policy_->port_name) {}

  static std::shared_ptr<Handshakes> make(env::AcceptTarget target, std::shared_ptr<TlsCredentials> credentials,
                                          std::shared_ptr<const TlsPolicy> policy) {
    auto made = std::make_shared<Handshakes>(std::move(target), std::move(credentials), std::move(policy));
    made->self_ = made;
    return made;
  }

  // From any thread.
  void stop() { stopped_ = true; }

  void begin(std::unique_ptr<env::Connection> connection) {
    if (count_ >= policy_->max_handshakes) close_oldest_of_busiest_host();
    const auto handshake = std::make_shared<Handshake>();
    handshake->id = ++last_id_;
    handshake->host = RefusalLog::host_of(connection->peer().remote);
    handshake->stream = std::make_unique<TlsStream>(loop_, std::move(connection), current_role(credentials_, policy_));
    by_host_[handshake->host].emplace(handshake->id, handshake);
    ++count_;
    end_after(policy_->handshake, handshake);
    handshake->stream->start_handshake(
        policy_->answer_to_plain,
        [this, weak = std::weak_ptr(handshake)](const Result<>& result) { on_handshake_done(weak.lock(), result); });
  }

 private:
  struct Handshake {
    uint64_t id = 0;
    std::string host;
    std::unique_ptr<TlsStream> stream;
    env::TimerId timer = 0;
    bool failed = false;
  };
  using HandshakeRef = std::shared_ptr<Handshake>;

  void end_after(Duration delay, const HandshakeRef& handshake) {
    loop_.cancel(handshake->timer);
    handshake->timer = loop_.call_at(loop_.now() + delay, [self = self_.lock(), handshake] {
      if (!handshake->failed) self->refuse(*handshake, "it did not finish the TLS handshake in time");
      self->forget(handshake);
    });
  }

  // The caller's reference keeps the stream alive while the timer is cancelled.
  void forget(const HandshakeRef& handshake) {
    loop_.cancel(handshake->timer);
    const auto host = by_host_.find(handshake->host);
    host->second.erase(handshake->id);
    if (host->second.empty()) by_host_.erase(host);
    --count_;
  }

  void refuse(const Handshake& handshake, std::string_view why) { refusals_.add(loop_.now(), handshake.host, why); }

  void close_oldest_of_busiest_host() {
    const auto busiest = std::ranges::max_element(by_host_, {}, [](const auto& host) { return host.second.size(); });
    const HandshakeRef oldest = busiest->second.begin()->second.lock();
    if (!oldest->failed) refuse(*oldest, "too many TLS handshakes are unfinished");
    forget(oldest);
  }

  // Called by the stream, so the stream must be destroyed or passed on in a later turn.
  void on_handshake_done(const HandshakeRef& handshake, const Result<>& result) {
    if (!result) {
      handshake->failed = true;
      // A connection without any bytes is only a check whether the port is open, so it is not logged.
      if (handshake->stream->has_received()) refuse(*handshake, result.error().message);
      return end_after(handshake->stream->has_received() ? kAlertLinger : Duration(), handshake);
    }
    loop_.post([self = self_.lock(), stream = std::move(handshake->stream)]() mutable {
      if (!self->stopped_) self->on_accept_(std::move(stream));
    });
    forget(handshake);
  }

  std::weak_ptr<Handshakes> self_;
  env::Loop& loop_;
  Function<void(std::unique_ptr<env::Connection>)> on_accept_;
  const std::shared_ptr<TlsCredentials> credentials_;
  const std::shared_ptr<const TlsPolicy> policy_;
  std::atomic<bool> stopped_ = false;
  RefusalLog refusals_;
  std::map<std::string, std::map<uint64_t, std::weak_ptr<Handshake>>> by_host_;  // ids rise in the order of accepting
  size_t count_ = 0;                                                             // of the handshakes in by_host_
  uint64_t last_id_ = 0;
};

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
    loops.push_back(Handshakes::make(std::move(target), credentials_, policy_));
    target = {loop, [handshakes = loops.back()](std::unique_ptr<env::Connection> connection) {
                handshakes->begin(std::move(connection));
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
