#include "core/serving/refusing_port.h"

#include <algorithm>
#include <utility>

namespace witan::api {

Result<env::Address> RefusingPort::listen(env::Network& network, env::Address address, const SharedTargets& targets) {
  std::unique_ptr<env::Listener> listener = TRY(network.listen(address, targets.share()));
  env::Address local = listener->local();
  address.port = local.port;  // the system may have chosen the port
  sockets_.push_back({&network, std::move(address), targets, std::move(listener)});
  return local;
}

void RefusingPort::close() {
  timer_.cancel();
  sockets_.clear();
}

void RefusingPort::refuse(Instant episode_began) {
  loop_.post([this, episode_began] { close_listeners(episode_began); });
}

void RefusingPort::admit() {
  loop_.post([this] { open_listeners(); });
}

void RefusingPort::close_listeners(Instant episode_began) {
  const Instant now = loop_.now();
  if (refused_at_ && (*refused_at_ >= episode_began || now - *refused_at_ < kBetweenRefusals)) return;
  refused_at_ = now;
  for (Socket& socket : sockets_) {
    // No name leads from a local address on to another member.
    if (socket.address.is_loopback() || socket.address.host.contains('/')) continue;
    log_.info("{} refuses new connections for {} ms, so that clients of a shared name try another member",
              socket.address.text(), kRefusal / milliseconds(1));
    socket.listener.reset();
  }
  timer_.start(kRefusal, [this] { open_listeners(); });
}

void RefusingPort::open_listeners() {
  timer_.cancel();
  for (Socket& socket : sockets_) {
    if (socket.listener != nullptr) continue;
    auto listener = socket.network->listen(socket.address, socket.targets.share());
    if (listener) {
      socket.listener = std::move(*listener);
      continue;
    }
    closed_.raise("{}; trying again each second", listener.error().message);
    timer_.start(seconds(1), [this] { open_listeners(); });
  }
  if (std::ranges::all_of(sockets_, [](const Socket& one) { return one.listener != nullptr; })) closed_.end();
}

}  // namespace witan::api
