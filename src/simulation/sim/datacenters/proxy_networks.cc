#include "simulation/sim/datacenters/proxy_networks.h"

#include <cstdint>
#include <optional>
#include <utility>
#include <vector>

#include <absl/strings/escaping.h>

#include "foundation/base/check.h"
#include "services/proxy/trunk.h"

namespace witan::sim::datacenters {
namespace {

using ConnectionPtr = std::unique_ptr<env::Connection>;
using ListenerPtr = std::unique_ptr<env::Listener>;
using Connected = Function<void(Result<ConnectionPtr>)>;

// Passes all calls to another connection, but has a PeerInfo of its own.
class WrappedConnection : public env::Connection {
 public:
  explicit WrappedConnection(ConnectionPtr below) : info(below->peer()), below_(std::move(below)) {}

  void start(env::ConnectionHandler& handler) override { below_->start(handler); }
  void write(Chain&& bytes) override { below_->write(std::move(bytes)); }
  size_t unsent() const override { return below_->unsent(); }
  void pause_reading(bool paused) override { below_->pause_reading(paused); }
  void close_after_flush() override { below_->close_after_flush(); }
  const env::PeerInfo& peer() const override { return info; }

  env::PeerInfo info;

 private:
  const ConnectionPtr below_;
};

class IdentityNetwork final : public env::Network {
 public:
  IdentityNetwork(env::Network& below, const Identities& identities, bool offers_trunks)
      : below_(below), identities_(identities), offers_trunks_(offers_trunks) {}

  Result<ListenerPtr> listen(const env::Address& address, std::vector<env::AcceptTarget> targets) override {
    auto ports = std::make_unique<Ports>();
    ports->target = std::move(targets.front());
    for (const bool is_trunk : {false, true}) {
      std::vector<env::AcceptTarget> own;
      own.push_back({ports->target.loop, [this, &target = ports->target, is_trunk](ConnectionPtr connection) {
                       target.on_accept(identified(std::move(connection), is_trunk));
                     }});
      ports->listeners.push_back(TRY(below_.listen(port_for(address, is_trunk), std::move(own))));
    }
    return ListenerPtr(std::move(ports));
  }

  void connect(env::Loop& loop, const env::Address& address, Duration timeout, Connected done) override {
    below_.connect(loop, port_for(address, offers_trunks_), timeout,
                   [this, done = std::move(done)](Result<ConnectionPtr> made) mutable {
                     if (made) *made = identified(std::move(*made), offers_trunks_);
                     done(std::move(made));
                   });
  }

 private:
  struct Ports final : env::Listener {
    env::Address local() const override { return listeners.front()->local(); }

    env::AcceptTarget target;
    std::vector<ListenerPtr> listeners;
  };

  static env::Address port_for(env::Address address, bool is_trunk) {
    if (is_trunk) ++address.port;
    return address;
  }

  ConnectionPtr identified(ConnectionPtr below, bool is_trunk) const {
    auto connection = std::make_unique<WrappedConnection>(std::move(below));
    env::PeerInfo& peer = connection->info;
    peer.identities = {identities_.at(wire::host_of_authority(peer.remote))};
    peer.encrypted = true;
    if (is_trunk) peer.alpn = proxy::kTrunkProtocol;
    return connection;
  }

  env::Network& below_;
  const Identities& identities_;
  const bool offers_trunks_;
};

// Requires that the client writes each request in one call.
class RecordedConnection final : public WrappedConnection, private env::ConnectionHandler {
 public:
  RecordedConnection(ConnectionPtr below, OnAnswer& on_answer)
      : WrappedConnection(std::move(below)), on_answer_(on_answer) {}

  void start(env::ConnectionHandler& handler) override {
    client_ = &handler;
    WrappedConnection::start(*this);
  }
  void write(Chain&& bytes) override {
    request_ = bytes.flatten();
    decoder_.emplace("GET", SIZE_MAX);
    WrappedConnection::write(std::move(bytes));
  }

 private:
  void on_bytes(std::string_view bytes) override {
    const bool is_complete = decoder_->feed(bytes).value();
    if (is_complete) on_answer_(request_, decoder_->answer());
    client_->on_bytes(bytes);
  }
  void on_closed(std::string_view reason) override { client_->on_closed(reason); }

  OnAnswer& on_answer_;
  env::ConnectionHandler* client_ = nullptr;
  std::string request_;
  std::optional<wire::Http1AnswerDecoder> decoder_;
};

class RecordedNetwork final : public env::Network {
 public:
  RecordedNetwork(env::Network& below, OnAnswer on_answer) : below_(below), on_answer_(std::move(on_answer)) {}

  Result<ListenerPtr> listen(const env::Address& address, std::vector<env::AcceptTarget> targets) override {
    return below_.listen(address, std::move(targets));
  }
  void connect(env::Loop& loop, const env::Address& address, Duration timeout, Connected done) override {
    below_.connect(loop, address, timeout, [this, done = std::move(done)](Result<ConnectionPtr> made) mutable {
      if (made) *made = std::make_unique<RecordedConnection>(std::move(*made), on_answer_);
      done(std::move(made));
    });
  }

 private:
  env::Network& below_;
  OnAnswer on_answer_;
};

}  // namespace

// In DER, a text of less than 256 bytes follows the byte with its length.
std::string uri_of_certificate(std::string_view pem) {
  const size_t begin = pem.find('\n');
  std::string der;
  const bool decoded = absl::Base64Unescape(std::string(pem.substr(begin, pem.find("-----END") - begin)), &der);
  const size_t uri = der.find("spiffe://");
  CHECK(decoded && uri != std::string::npos, "a proxy has a certificate without an identity: {}", pem);
  return der.substr(uri, static_cast<unsigned char>(der[uri - 1]));
}

std::unique_ptr<env::Network> with_identities(env::Network& below, const Identities& identities, bool offers_trunks) {
  return std::make_unique<IdentityNetwork>(below, identities, offers_trunks);
}

std::unique_ptr<env::Network> with_recorded_answers(env::Network& below, OnAnswer on_answer) {
  return std::make_unique<RecordedNetwork>(below, std::move(on_answer));
}

}  // namespace witan::sim::datacenters
