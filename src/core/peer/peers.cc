#include "core/peer/peer.h"

#include <set>
#include <utility>

#include <fmt/format.h>

#include "core/peer/context.h"
#include "core/peer/inbound.h"
#include "core/peer/joiner.h"
#include "core/peer/move_check.h"
#include "core/peer/outbound.h"
#include "core/peer/snapshot_sender.h"
#include "foundation/base/check.h"

namespace witan::peer {
namespace {

constexpr Duration kTick = milliseconds(250);
constexpr size_t kMaxJoiners = 16;
constexpr size_t kMaxUnknown = 48;  // connections of members that are not in the membership here; each has up to three

// The outgoing connections to one member.
struct Peer {
  std::unique_ptr<Outbound> control;
  std::unique_ptr<Outbound> bulk;
};

Priority priority_of(const raft::Message& message) {
  return std::holds_alternative<raft::AppendRequest>(message) ? Priority::Bulk : Priority::Control;
}

}  // namespace

struct Peers::Core final : private Inbound::Owner {
  Core(Options options, env::Loop& loop, env::Network& network, Rng rng, Handler& handler, Logger log)
      : context{std::move(options), loop, network, rng, handler, std::move(log)} {
    context.moves = &moves;
    schedule_tick();
  }
  ~Core() { context.loop.cancel(tick_timer); }
  Core(const Core&) = delete;
  Core& operator=(const Core&) = delete;

  void schedule_tick() {
    tick_timer = context.loop.call_at(context.loop.now() + kTick, [this] {
      schedule_tick();
      tick(context.loop.now());
    });
  }
  void tick(Instant now);

  void on_accept(std::unique_ptr<env::Connection> connection);
  void limit_handshakes();
  bool admit(Inbound& inbound) override;
  void on_address_changed(MemberId member) override;
  void on_inbound_closed(Inbound& inbound) override;
  template <class Filter>
  size_t count_accepted(Filter&& filter) const;
  void send_on_inbound(const raft::Envelope& envelope);

  void add(MemberId id);
  void drop(MemberId id);
  void stop_snapshots(MemberId to);
  Outbound* find(MemberId id, Priority priority);
  void fail_later(Function<void(CallResult)> done, std::string message);

  // Calls `visit` for each value. `visit` may remove elements, so the loop uses a copy of the keys.
  template <class Map, class Visit>
  static void for_each(Map& map, Visit&& visit) {
    std::vector<typename Map::key_type> keys;
    keys.reserve(map.size());
    for (const auto& [key, value] : map) keys.push_back(key);
    for (const auto& key : keys) {
      if (const auto at = map.find(key); at != map.end()) visit(at->second);
    }
  }

  Context context;
  MoveCheck moves{context};
  env::TimerId tick_timer = 0;
  std::unique_ptr<env::Listener> listener;
  std::map<MemberId, Peer> peers;
  std::map<uint64_t, std::unique_ptr<Inbound>> inbounds;  // by increasing id, so the oldest comes first
  std::map<uint64_t, std::unique_ptr<Joiner>> joiners;
  std::map<uint64_t, std::unique_ptr<SnapshotSender>> snapshots;
  std::map<uint64_t, Function<void(bool)>> snapshot_callbacks;
  uint64_t last_id = 0;
};

void Peers::Core::tick(Instant now) {
  for_each(peers, [&](Peer& peer) {
    // The first check may lead to the removal of `peer`. Its connections are destroyed in a later turn.
    Outbound* bulk = peer.bulk.get();
    peer.control->check(now);
    bulk->check(now);
  });
  for_each(inbounds, [&](auto& inbound) { inbound->check(now); });
  for_each(joiners, [&](auto& joiner) { joiner->check(now); });
  for_each(snapshots, [&](auto& sender) { sender->check(now); });
}

void Peers::Core::on_accept(std::unique_ptr<env::Connection> connection) {
  limit_handshakes();
  const uint64_t id = ++last_id;
  Inbound::Owner& owner = *this;
  auto inbound = std::make_unique<Inbound>(context, std::move(connection), id, owner);
  inbounds.emplace(id, std::move(inbound)).first->second->start();
}

// Closes the oldest connection without a handshake if there are too many. Otherwise silent connections could keep
// members out.
void Peers::Core::limit_handshakes() {
  size_t count = 0;
  Inbound* oldest = nullptr;
  for (const auto& [id, inbound] : inbounds) {
    if (!inbound->in_handshake()) continue;
    ++count;
    if (oldest == nullptr) oldest = inbound.get();
  }
  if (count >= context.options.max_handshakes) oldest->close("too many connections without a handshake");
}

template <class Filter>
size_t Peers::Core::count_accepted(Filter&& filter) const {
  size_t count = 0;
  for (const auto& [id, inbound] : inbounds) count += inbound->is_accepted() && filter(*inbound) ? 1 : 0;
  return count;
}

bool Peers::Core::admit(Inbound& inbound) {
  if (inbound.purpose() == Purpose::Join) {
    return count_accepted([](const Inbound& other) { return other.purpose() == Purpose::Join; }) < kMaxJoiners;
  }
  // A member opens a new connection only after the old one for this purpose is dead, even if this side has not noticed.
  for_each(inbounds, [&](auto& other) {
    if (other.get() == &inbound || !other->is_accepted()) return;
    if (other->from() == inbound.from() && other->purpose() == inbound.purpose())
      other->close("the member opened a new connection");
  });
  if (const auto at = peers.find(inbound.from()); at != peers.end()) {
    at->second.control->connect_soon();
    at->second.bulk->connect_soon();
  }
  if (!inbound.is_unknown()) return true;
  return count_accepted([](const Inbound& other) { return other.is_unknown(); }) < kMaxUnknown;
}

void Peers::Core::on_address_changed(MemberId member) {
  const auto at = peers.find(member);
  if (at == peers.end()) return;
  at->second.control->try_new_address();
  at->second.bulk->try_new_address();
}

// Sends a reply on a connection that the other member has opened. This member may have none of its own, because the
// other member is unknown here or has a new address.
void Peers::Core::send_on_inbound(const raft::Envelope& envelope) {
  if (!is_reply(envelope.message)) return;
  Inbound* best = nullptr;
  for (const auto& [id, inbound] : inbounds) {
    if (!inbound->is_accepted() || inbound->from() != envelope.to) continue;
    if (inbound->purpose() == Purpose::Control || (inbound->purpose() == Purpose::Bulk && best == nullptr)) {
      best = inbound.get();
    }
  }
  if (best != nullptr) best->send_reply(envelope.message);
}

void Peers::Core::on_inbound_closed(Inbound& inbound) {
  const auto at = inbounds.find(inbound.id());
  CHECK(at != inbounds.end());
  context.deferred.destroy(std::move(at->second));
  inbounds.erase(at);
}

void Peers::Core::add(MemberId id) {
  peers.emplace(id, Peer{.control = std::make_unique<Outbound>(context, id, Priority::Control),
                         .bulk = std::make_unique<Outbound>(context, id, Priority::Bulk)});
}

void Peers::Core::drop(MemberId id) {
  const auto at = peers.find(id);
  at->second.control->stop();
  at->second.bulk->stop();
  context.deferred.destroy(std::move(at->second.control));
  context.deferred.destroy(std::move(at->second.bulk));
  peers.erase(at);
  stop_snapshots(id);
}

void Peers::Core::stop_snapshots(MemberId to) {
  for (auto at = snapshots.begin(); at != snapshots.end();) {
    if (at->second->to() != to) {
      ++at;
      continue;
    }
    at->second->stop();
    context.deferred.destroy(std::move(at->second));
    const auto callback = snapshot_callbacks.extract(at->first);
    context.loop.post(context.guard.wrap([done = std::move(callback.mapped())]() mutable { done(false); }));
    at = snapshots.erase(at);
  }
}

Outbound* Peers::Core::find(MemberId id, Priority priority) {
  const auto at = peers.find(id);
  if (at == peers.end()) return nullptr;
  return priority == Priority::Control ? at->second.control.get() : at->second.bulk.get();
}

void Peers::Core::fail_later(Function<void(CallResult)> done, std::string message) {
  context.loop.post(context.guard.wrap([done = std::move(done), message = std::move(message)]() mutable {
    done(std::unexpected(CallError{.sent = false, .message = std::move(message)}));
  }));
}

Peers::Peers(Options options, env::Loop& loop, env::Network& network, Rng rng, Handler& handler, Logger log)
    : core_(std::make_unique<Core>(std::move(options), loop, network, rng, handler, std::move(log))) {}

Peers::~Peers() = default;

Result<> Peers::listen(const env::Address& address) {
  Core* core = core_.get();
  std::vector<env::AcceptTarget> targets;
  targets.push_back({.loop = &core->context.loop,
                     .on_accept = core->context.guard.wrap([core](std::unique_ptr<env::Connection> connection) {
                       core->on_accept(std::move(connection));
                     })});
  core->listener = TRY(core->context.network.listen(address, std::move(targets)));
  return {};
}

void Peers::set_members(std::vector<PeerRecord> members, const std::vector<MemberId>& removed) {
  Core& core = *core_;
  core.context.removed = {removed.begin(), removed.end()};
  std::set<MemberId> before;
  for (const auto& [id, record] : core.context.members) before.insert(id);
  core.context.members.clear();
  for (PeerRecord& record : members) {
    const MemberId id = record.id;
    if (id != core.context.options.self.member) core.context.members.emplace(id, std::move(record));
  }
  for (const MemberId id : before) {
    if (core.context.find(id) != nullptr) continue;
    core.drop(id);
    core.moves.forget(id);
    core.context.seen_addresses.erase(id);
    core.context.traffic.erase(id);
  }
  for (const auto& [id, record] : core.context.members) {
    if (!before.contains(id)) {
      core.add(id);
    } else {
      core.find(id, Priority::Control)->record_changed();
      core.find(id, Priority::Bulk)->record_changed();
    }
  }
  Core::for_each(core.inbounds, [](auto& inbound) { inbound->recheck(); });
}

void Peers::suggest_address(MemberId member, const env::Address& address) {
  if (core_->context.find(member) == nullptr || connected(member)) return;
  core_->context.seen_addresses[member].announced = address;
  core_->on_address_changed(member);
}

void Peers::send(raft::Envelope envelope) {
  Outbound* outbound = core_->find(envelope.to, priority_of(envelope.message));
  if (outbound != nullptr && (outbound->connected_since() || !is_reply(envelope.message))) {
    return outbound->send(envelope.message);
  }
  core_->send_on_inbound(envelope);
}

void Peers::set_levels(raft::Levels levels) { core_->context.levels = levels; }
void Peers::set_report(const raft::Report& report) { core_->context.report = report; }

void Peers::call(MemberId to, Call call, Duration timeout, Function<void(CallResult)> done) {
  if (Outbound* outbound = core_->find(to, call.priority)) {
    return outbound->call(std::move(call), timeout, std::move(done));
  }
  core_->fail_later(std::move(done), fmt::format("{:x} is not a member of the cluster", to.value));
}

void Peers::call_address(const env::Address& to, Call call, Duration timeout, Function<void(CallResult)> done) {
  Core* core = core_.get();
  const uint64_t id = ++core->last_id;
  auto over = [core, id, done = std::move(done)](CallResult result) mutable {
    const auto joiner = core->joiners.extract(id);
    core->context.deferred.destroy(std::move(joiner.mapped()));
    done(std::move(result));
  };
  core->joiners.emplace(id, std::make_unique<Joiner>(core->context, to, std::move(call), timeout, std::move(over)));
}

void Peers::send_snapshot(MemberId to, raft::Term term, raft::SnapshotMeta meta, std::unique_ptr<SnapshotSource> source,
                          Function<void(bool)> done) {
  Core* core = core_.get();
  if (core->context.find(to) == nullptr || core->context.addresses_of(to).empty()) {
    core->context.loop.post(core->context.guard.wrap([done = std::move(done)]() mutable { done(false); }));
    return;
  }
  const uint64_t id = ++core->last_id;
  core->snapshot_callbacks.emplace(id, std::move(done));
  auto over = [core, id](bool delivered) {
    auto sender = core->snapshots.extract(id);
    auto callback = core->snapshot_callbacks.extract(id);
    core->context.deferred.destroy(std::move(sender.mapped()));
    callback.mapped()(delivered);
  };
  SnapshotOffer offer{.term = term, .meta = std::move(meta), .size = source->size()};
  core->snapshots.emplace(
      id, std::make_unique<SnapshotSender>(core->context, to, std::move(offer), std::move(source), std::move(over)));
}

bool Peers::connected(MemberId to) const { return connected_since(to).has_value(); }

std::optional<Instant> Peers::connected_since(MemberId to) const {
  const Outbound* outbound = core_->find(to, Priority::Control);
  return outbound == nullptr ? std::nullopt : outbound->connected_since();
}

bool Peers::is_down(MemberId to) const {
  const auto at = core_->peers.find(to);
  if (at == core_->peers.end()) return false;
  const Outbound& control = *at->second.control;
  const Outbound& bulk = *at->second.bulk;
  if (control.connected_since() || bulk.connected_since()) return false;
  if (!control.is_port_closed() && !bulk.is_port_closed()) return false;
  const auto is_from = [to](const Inbound& inbound) { return inbound.from() == to; };
  return core_->count_accepted(is_from) == 0;
}

void Peers::measure(env::MetricPage& page) const {
  constexpr env::Metric kConnected{"witan_peer_connected", env::MetricKind::Gauge,
                                   "1 while the connections of this member to another member are open."};
  core_->context.measure(page);
  for (const auto& [id, peer] : core_->peers) {
    const bool is_open = peer.control->connected_since() && peer.bulk->connected_since();
    page.add(kConnected, is_open ? 1 : 0, fmt::format(R"(member="{:x}")", id.value));
  }
}

void Peers::on_callee(Function<void(const env::Address&, const Hello&)> callback) {
  core_->context.on_callee = std::move(callback);
}

void Peers::find_original(MemberId member, uint64_t incarnation, OriginalCallback done) {
  core_->moves.find_original(member, incarnation, std::move(done));
}

void Peers::on_move(Function<void(const LastAddresses&)> callback) { core_->context.on_move = std::move(callback); }

void Peers::on_original(Function<void(const env::Address&)> callback) {
  core_->context.on_original = std::move(callback);
}

}  // namespace witan::peer
