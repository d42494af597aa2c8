#include "api/consul/link/internal_port.h"

#include <algorithm>
#include <string>
#include <string_view>
#include <utility>

#include "api/consul/link/moved_connection.h"
#include "api/consul/member_client.h"

namespace witan::api::consul {

// A connection as its owner sees it. The first bytes are held until they differ from the preface.
class InternalPort::Sorter final : public env::Connection, private env::ConnectionHandler {
 public:
  Sorter(InternalPort& port, Kind kind, env::Loop& loop, std::unique_ptr<env::Connection> socket)
      : port_(port), kind_(kind), loop_(loop), peer_(socket->peer()),
        socket_(std::make_unique<TappedSocket>(std::move(socket))) {}

  void start(env::ConnectionHandler& handler) override {
    owner_ = &handler;
    socket_->handler = this;
    socket_->connection->start(*socket_);
  }
  void write(Chain&& bytes) override {
    if (socket_) socket_->connection->write(std::move(bytes));
  }
  size_t unsent() const override { return socket_ ? socket_->connection->unsent() : 0; }
  void pause_reading(bool paused) override {
    if (socket_) socket_->connection->pause_reading(paused);
  }
  void close_after_flush() override {
    if (socket_) socket_->connection->close_after_flush();
  }
  const env::PeerInfo& peer() const override { return peer_; }

 private:
  void on_bytes(std::string_view bytes) override {
    if (!first_.empty() || kInternalPreface.starts_with(bytes)) bytes = first_.append(bytes);
    if (bytes.starts_with(kInternalPreface)) return hand_over(bytes.substr(kInternalPreface.size()));
    if (kInternalPreface.starts_with(bytes)) return;
    const std::string held = std::move(first_);  // the owner may destroy this object
    socket_->handler = owner_;
    owner_->on_bytes(held.empty() ? bytes : std::string_view(held));
  }
  void on_drained() override { owner_->on_drained(); }
  bool on_input_ended() override { return owner_->on_input_ended(); }
  void on_closed(std::string_view reason) override { owner_->on_closed(reason); }

  void hand_over(std::string_view rest) {
    env::AcceptTarget& registry = port_.registry_;
    if (registry.loop == nullptr) return owner_->on_closed("this member has no registry");
    env::PeerInfo peer = peer_;
    peer.alpn = kind_ == Kind::Peer && port_.is_member(peer) ? kPeerProtocol : kInternalProtocol;
    auto moved = move_connection(std::move(socket_), {.from = &loop_, .to = registry.loop}, std::move(peer), rest);
    registry.loop->post([&port = port_, kind = kind_, moved = std::move(moved)]() mutable {
      const bool is_admitted = kind == Kind::Peer || !port.admits_client_ || port.admits_client_(moved->peer());
      if (is_admitted) port.registry_.on_accept(std::move(moved));
    });
    owner_->on_closed("the connection is for the registry");
  }

  InternalPort& port_;
  const Kind kind_;
  env::Loop& loop_;
  const env::PeerInfo peer_;
  std::unique_ptr<TappedSocket> socket_;  // null after the hand-over
  env::ConnectionHandler* owner_ = nullptr;
  std::string first_;
};

// Except for a guest, a connection without a certificate has the cluster key, or the port demands neither.
bool InternalPort::is_member(const env::PeerInfo& peer) const {
  if (peer.is_guest) return false;
  const bool has_certificate = !peer.subject.empty() || !peer.identities.empty();
  return member_name_.empty() || !has_certificate || std::ranges::count(peer.identities, member_name_) > 0;
}

std::vector<env::AcceptTarget> InternalPort::in_front_of(std::vector<env::AcceptTarget> owners, Kind kind) {
  for (env::AcceptTarget& target : owners) {
    target.on_accept = [this, kind, loop = target.loop,
                        accept = std::move(target.on_accept)](std::unique_ptr<env::Connection> socket) mutable {
      accept(std::make_unique<Sorter>(*this, kind, *loop, std::move(socket)));
    };
  }
  return owners;
}

}  // namespace witan::api::consul
