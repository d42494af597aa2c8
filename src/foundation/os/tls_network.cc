#include "foundation/os/tls_network.h"

#include <algorithm>
#include <map>
#include <utility>

#include "foundation/base/check.h"
#include "foundation/base/guard.h"
#include "foundation/base/refusal_log.h"
#include "foundation/os/tls_connector.h"
#include "foundation/os/tls_stream.h"

namespace witan::os {
namespace {

using Done = Function<void(Result<std::unique_ptr<env::Connection>>)>;

constexpr Duration kRefusalLinger = seconds(1);  // a refused connection stays open so long, so that the refusal arrives

// Accepts connections and passes them on after they have proven that they know a key. Used on the target's loop only.
class TlsListener final : public env::Listener {
 public:
  TlsListener(const TlsContext& context, const TlsOptions& options, env::AcceptTarget target)
      : context_(context), options_(options), loop_(*target.loop), on_accept_(std::move(target.on_accept)) {}
  ~TlsListener() override {
    for (auto& [id, handshake] : handshakes_) loop_.cancel(handshake.timer);
  }
  TlsListener(const TlsListener&) = delete;
  TlsListener& operator=(const TlsListener&) = delete;

  Result<> listen(env::Network& below, const env::Address& address) {
    std::vector<env::AcceptTarget> targets;
    targets.push_back({.loop = &loop_, .on_accept = guard_.wrap([this](std::unique_ptr<env::Connection> connection) {
                         on_accept(std::move(connection));
                       })});
    auto listener = TRY(below.listen(address, std::move(targets)));
    below_ = std::move(listener);
    return {};
  }
  env::Address local() const override { return below_->local(); }

 private:
  struct Handshake {
    std::unique_ptr<TlsStream> stream;
    env::TimerId timer = 0;
    std::string host;
  };

  void on_accept(std::unique_ptr<env::Connection> connection) {
    limit_handshakes();
    const uint64_t id = ++last_id_;
    Handshake& handshake = handshakes_[id];
    handshake.host = RefusalLog::host_of(connection->peer().remote);
    handshake.stream = std::make_unique<TlsStream>(loop_, std::move(connection), TlsStream::Role{.context = context_});
    handshake.timer = loop_.call_at(loop_.now() + options_.handshake, [this, id] {
      warn_of_refusal(handshakes_.at(id).host, "it did not prove in time that it knows the cluster key");
      handshakes_.erase(id);
    });
    handshake.stream->start_handshake(options_.answer_to_plain,
                                      [this, id](const Result<>& result) { on_handshake_done(id, result); });
  }

  // Closes the oldest connection of the host with the most unfinished handshakes. So a host that opens many silent
  // connections loses its own connections, and members keep theirs.
  void limit_handshakes() {
    if (handshakes_.size() < options_.max_handshakes) return;
    std::map<std::string_view, size_t> of_host;
    for (const auto& [id, handshake] : handshakes_) ++of_host[handshake.host];
    const auto most = std::ranges::max_element(of_host, {}, [](const auto& host) { return host.second; });
    const auto oldest = std::ranges::find(handshakes_, most->first, [](const auto& one) { return one.second.host; });
    warn_of_refusal(oldest->second.host, "too many connections that have not proven that they know the cluster key");
    loop_.cancel(oldest->second.timer);
    handshakes_.erase(oldest);
  }

  // Called by the handshake's stream, so the stream must be destroyed or passed on in a later turn.
  void on_handshake_done(uint64_t id, const Result<>& result) {
    const auto at = handshakes_.find(id);
    loop_.cancel(at->second.timer);
    if (!result) {
      // A connection without any bytes is only a check whether the port is open, so it is not logged.
      if (at->second.stream->has_received()) warn_of_refusal(at->second.host, result.error().message);
      at->second.timer = loop_.call_at(loop_.now() + kRefusalLinger, [this, id] { handshakes_.erase(id); });
      return;
    }
    std::unique_ptr<env::Connection> stream = std::move(at->second.stream);
    handshakes_.erase(at);
    loop_.post(guard_.wrap([this, stream = std::move(stream)]() mutable { on_accept_(std::move(stream)); }));
  }

  void warn_of_refusal(std::string_view host, std::string_view why) { refusals_.add(loop_.now(), host, why); }

  const TlsContext& context_;
  const TlsOptions& options_;
  env::Loop& loop_;
  Function<void(std::unique_ptr<env::Connection>)> on_accept_;
  std::map<uint64_t, Handshake> handshakes_;  // in the order of accepting
  uint64_t last_id_ = 0;
  RefusalLog refusals_{options_.log, "the peer port"};
  Guard guard_;
  std::unique_ptr<env::Listener> below_;
};

}  // namespace

TlsNetwork::TlsNetwork(env::Network& below, std::vector<ClusterKey> keys, TlsOptions options)
    : below_(below), options_(std::move(options)), context_(std::make_unique<const TlsContext>(std::move(keys))) {}

TlsNetwork::~TlsNetwork() = default;

Result<std::unique_ptr<env::Listener>> TlsNetwork::listen(const env::Address& address,
                                                          std::vector<env::AcceptTarget> targets) {
  CHECK(targets.size() == 1, "a TLS listener serves one loop");
  auto listener = std::make_unique<TlsListener>(*context_, options_, std::move(targets.front()));
  TRY(listener->listen(below_, address));
  return listener;
}

void TlsNetwork::connect(env::Loop& loop, const env::Address& address, Duration timeout, Done done) {
  connect_with_tls(below_, loop, address, timeout,
                   {.context = *context_, .is_client = true, .server_name = address.host}, std::move(done));
}

}  // namespace witan::os
