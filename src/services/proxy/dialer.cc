#include "services/proxy/dialer.h"

#include <utility>

namespace witan::proxy {

void Dialer::connect(const env::Address& address, Trunk::Connected done) {
  // The mesh gets a new trust domain after the restore of a backup that is older than the first root.
  if (trust_domain_ != context_.identity.trust_domain) {
    trust_domain_ = context_.identity.trust_domain;
    last_foreign_trunk_ = last_trunk_;
  }
  Peer& peer = peers_[address.text()];
  if (context_.loop.now() < peer.lacks_trunks_until) {
    return context_.secure.connect(context_.loop, address, timeout_, guard_.wrap(std::move(done)));
  }
  for (auto& [id, trunk] : peer.trunks) {
    if (!trunk.has_room() || id <= last_foreign_trunk_) continue;
    // An idle trunk may be broken without a sign, and the proxy at its address may have started again.
    const bool is_reused = peer.fresh_trunk != id;
    return trunk.open(timeout_, [this, address, is_reused, done = std::move(done)](auto made) mutable {
      const bool repeats = is_reused && !made && made.error().code == Code::Unavailable;
      repeats ? connect(address, std::move(done)) : done(std::move(made));
    });
  }
  peer.waiting.push_back(std::move(done));
  if (peer.waiting.size() > 1) return;
  context_.shared.connect(context_.loop, address, timeout_,
                          guard_.wrap([this, address](auto made) { on_connected(address, std::move(made)); }));
}

void Dialer::on_connected(const env::Address& address, Result<std::unique_ptr<env::Connection>> made) {
  Peer& peer = peers_.at(address.text());
  std::vector<Trunk::Connected> waiting = std::exchange(peer.waiting, {});
  if (!made) {
    for (Trunk::Connected& done : waiting) done(made.error());
    return forget_idle_peers();
  }
  if ((*made)->peer().alpn == kTrunkProtocol) {
    const uint64_t id = peer.fresh_trunk = ++last_trunk_;
    peer.trunks.try_emplace(id, context_.loop, std::move(*made),
                            Trunk::Handlers{.on_end = [&peer, id] { peer.trunks.erase(id); }});
  } else {
    peer.lacks_trunks_until = context_.loop.now() + Trunk::kOpeningTime;
    waiting.back()(std::move(made));
    waiting.pop_back();
  }
  for (Trunk::Connected& done : waiting) connect(address, std::move(done));
  peer.fresh_trunk = 0;
  forget_idle_peers();
}

void Dialer::forget_idle_peers() {
  std::erase_if(peers_, [now = context_.loop.now()](const auto& one) {
    return one.second.trunks.empty() && one.second.waiting.empty() && one.second.lacks_trunks_until <= now;
  });
}

}  // namespace witan::proxy
