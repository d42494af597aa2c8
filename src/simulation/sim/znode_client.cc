// ZnodeClient: reads, writes and watches on a few znodes that all clients use, several requests at a time.
#include <array>
#include <map>
#include <set>
#include <utility>

#include <fmt/format.h>

#include "simulation/sim/znode_workload.h"

namespace witan::sim {

// ---- ZnodeWorkload -------------------------------------------------------------------------------

void ZnodeWorkload::begin() {
  if (stopping_ || client_.has_session() || std::exchange(beginning_, true)) return;
  later(milliseconds(1), milliseconds(500), [this] {
    beginning_ = false;
    if (stopping_ || client_.has_session()) return;
    constexpr std::array<int64_t, 4> kTicks{2, 3, 6, 12};
    client_.begin(context_.plan.settings.zookeeper_tick * kTicks[rng_.below(kTicks.size())], [this] { opened(); });
  });
}

void ZnodeWorkload::over() {
  lost();
  begin();
}

void ZnodeWorkload::leave() {
  if (!client_.has_session()) return begin();
  if (rng_.chance(1, 2)) {
    client_.abandon();
    return over();
  }
  client_.close([this] { over(); });
}

void ZnodeWorkload::stop() {
  Workload::stop();
  close_session();
}

// Closes the session after a sync and a read, because all earlier events of the session's watches must arrive before
// the read's reply.
void ZnodeWorkload::close_session() {
  const auto again = [this] { later(milliseconds(100), milliseconds(300), [this] { close_session(); }); };
  if (!client_.has_session()) return;
  if (!client_.connected() || client_.session().close_sent) return again();
  Request sync{.kind = Request::Kind::Sync, .path = std::string(kZnodeRoot)};
  client_.ask(std::move(sync), [this, again](const Reply* synced) {
    if (synced == nullptr) return again();
    client_.ask({.kind = Request::Kind::Exists, .path = std::string(kZnodeRoot)}, [this, again](const Reply* seen) {
      if (seen == nullptr) return again();
      lost();
      client_.close([] {});
    });
  });
}

std::string ZnodeWorkload::unfinished(const verify::Truth&) const {
  return client_.has_session() ? fmt::format("{}: the close of its session on m{}", name_, client_.server()) : "";
}

void ZnodeWorkload::set_members(const std::vector<const Member*>& members) {
  std::vector<env::Address> endpoints;
  for (const Member* member : members) endpoints.push_back(member->zookeeper_address());
  client_.set_endpoints(std::move(endpoints));
}

namespace {

class ZnodeClient final : public ZnodeWorkload {
 public:
  ZnodeClient(Context context, MachineId machine, int number, History& history, Rng rng)
      : ZnodeWorkload(context, machine, fmt::format("node{}", number), history, std::move(rng)) {}

 private:
  void opened() override {
    seen_.clear();
    client_.ask(write(create(std::string(kZnodeRoot), value())), [this](const Reply*) { think(); });
  }
  void lost() override { under_way_ = 0; }

  void think() {
    if (stopping_) return;
    later(Duration(0), context_.plan.clients.think * 2, [this] {
      if (!stopping_ && client_.has_session()) act();
    });
  }
  void act() {
    if (under_way_ > 0) return;
    if (rng_.chance(1, 80)) return leave();
    if (rng_.chance(1, 60)) client_.reconnect();
    under_way_ = 1 + rng_.below(rng_.chance(1, 4) ? 12 : 2);
    for (size_t left = under_way_; left > 0 && client_.has_session(); --left) {
      Request request = draw();
      const std::string path = request.path;
      client_.ask(std::move(request), [this, path](const Reply* reply) {
        if (reply != nullptr && reply->stat) seen_[path] = reply->stat->version;
        if (under_way_ > 0 && --under_way_ == 0) think();
      });
    }
  }

  std::string znode() { return fmt::format("{}/{}", kZnodeRoot, rng_.below(context_.plan.clients.znodes)); }
  std::string any_path() {
    return rng_.chance(1, 2) ? znode() : fmt::format("{}/{}", znode(), static_cast<char>('a' + rng_.below(3)));
  }
  int64_t version_of(const std::string& path) {
    const auto known = seen_.find(path);
    return known == seen_.end() || rng_.chance(1, 2) ? -1 : known->second;
  }

  verify::ZnodeOp draw_op() {
    using Kind = verify::ZnodeOp::Kind;
    const std::string path = any_path();
    switch (rng_.below(8)) {
      case 0:
      case 1: return create(path, value());
      case 2: {
        verify::ZnodeOp op = create(znode() + "/e" + std::to_string(rng_.below(3)), value());
        op.ephemeral = true;
        return op;
      }
      case 3: {
        verify::ZnodeOp op = create(znode() + "/s-", value());
        op.sequential = true;
        op.ephemeral = rng_.chance(3, 4);
        return op;
      }
      case 4:
      case 5: return {.kind = Kind::Delete, .path = path, .value = {}, .expected = version_of(path)};
      default: return {.kind = Kind::Set, .path = path, .value = value(), .expected = version_of(path)};
    }
  }

  // A multi never contains a node twice, so that the revision alone determines the node's state.
  Request draw_multi() {
    Request request{.kind = Request::Kind::Multi};
    std::set<std::string> named;
    for (uint64_t left = 1 + rng_.below(4); left > 0; --left) {
      verify::ZnodeOp op = draw_op();
      if (named.insert(op.path).second) request.ops.push_back(std::move(op));
    }
    const std::string path = znode();
    if (rng_.chance(1, 2) && named.insert(path).second) {
      request.ops.insert(
          request.ops.begin(),
          verify::ZnodeOp{
              .kind = verify::ZnodeOp::Kind::Check, .path = path, .value = {}, .expected = version_of(path)});
    }
    return request;
  }

  Request draw() {
    const uint64_t dice = rng_.below(100);
    if (dice < 45) {
      Request request = write(draw_op());
      request.answers_stat = rng_.chance(1, 2);
      return request;
    }
    if (dice < 53) return draw_multi();
    if (dice < 56) return {.kind = Request::Kind::Sync, .path = znode()};
    if (dice < 58) {
      Request request{.kind = Request::Kind::AddWatch, .path = rng_.chance(1, 4) ? std::string(kZnodeRoot) : znode()};
      request.recursive = rng_.chance(1, 2);
      return request;
    }
    const auto kind = dice < 75 ? Request::Kind::Data : dice < 88 ? Request::Kind::Exists : Request::Kind::Children;
    Request request{.kind = kind, .path = kind == Request::Kind::Children ? znode() : any_path()};
    request.watch = rng_.chance(1, 2);
    return request;
  }

  size_t under_way_ = 0;
  std::map<std::string, int64_t> seen_;  // the last known version of each node
};

}  // namespace

std::unique_ptr<Workload> make_znode_client(Context context, MachineId machine, int number, History& history, Rng rng) {
  return std::make_unique<ZnodeClient>(context, machine, number, history, std::move(rng));
}

}  // namespace witan::sim
