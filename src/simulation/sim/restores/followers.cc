// Simulated clients that follow the value of one key across a restore of the cluster: by an etcd watch, the client
// library, a ZooKeeper watch, or Consul's blocking queries. They do not poll, so a client keeps a stale value unless
// the cluster notifies the client or ends its watch.
#include <fmt/format.h>
#include <cstdint>
#include <memory>
#include <optional>
#include <string_view>

#include "client/connection/api.h"
#include "client/connection/watch.h"
#include "foundation/env/timer.h"
#include "simulation/sim/consul_client.h"
#include "simulation/sim/etcd.h"
#include "simulation/sim/restores/clients.h"
#include "simulation/sim/zookeeper_client.h"

namespace witan::sim::restores {
namespace {

constexpr Duration kFollowerPause = milliseconds(100);

// Reads the key, and then watches it from the next revision. Reads again only when the watch has been ended.
class KeyFollower : public Follower {
 public:
  explicit KeyFollower(Host& host)
      : api_(host.channel.loop(), host.channel, host.members(Member::kClientPort), host.rng.fork("api")) {
    read_later();
  }

 protected:
  virtual void watch(int64_t start) = 0;

  client::Api& api() { return api_; }
  void read_later() {
    timer_.start(kFollowerPause, [this] {
      api_.range({.key = kModeKey}, kCallTimeout, [this](const Result<client::RangeResponse>& read) {
        if (!read || read->kvs.empty()) return read_later();
        set_value(read->kvs.front().value);
        watch(read->header.revision + 1);
      });
    });
  }

 private:
  client::Api api_;
  env::Timer timer_{api_.loop()};
};

class EtcdFollower final : public KeyFollower {
 public:
  using KeyFollower::KeyFollower;

 private:
  void watch(int64_t start) override {
    next_ = start;
    stream_ = api().channel().open(
        "/etcdserverpb.Watch/Watch", [this](std::string_view bytes) { on_message(bytes); },
        [this](const RpcResult& /*end*/) { resume_.start(kFollowerPause, [this] { watch(next_); }); });
    api().channel().send(stream_, etcd::encode_watch({.begin = kModeKey, .start_revision = start}, 1));
  }
  void on_message(std::string_view bytes) {
    for (const verify::WatchMessage& message : etcd::decode_watch(bytes, {}).messages) {
      if (message.kind == verify::WatchMessage::Kind::Canceled) {
        api().channel().close(stream_);
        return read_later();
      }
      if (message.events.empty()) continue;
      set_value(message.events.back().now.value);
      next_ = message.events.back().now.mod_revision + 1;
    }
  }

  client::Channel::StreamKey stream_ = 0;
  int64_t next_ = 0;
  env::Timer resume_{api().loop()};
};

class LibraryFollower final : public KeyFollower {
 public:
  using KeyFollower::KeyFollower;

 private:
  void watch(int64_t start) override {
    const auto on_batch = [this](const client::WatchBatch& batch) {
      if (!batch.events.empty()) set_value(batch.events.back().kv.value);
    };
    watch_.emplace(api(), client::WatchOptions{.key = kModeKey, .start = start},
                   client::Watch::Handlers{on_batch, [this](const client::WatchEnd& /*end*/) { read_later(); }});
  }

  std::optional<client::Watch> watch_;
};

// Reads again only after an event, or in a new session.
class ZookeeperFollower final : public Follower {
 public:
  explicit ZookeeperFollower(Host& host)
      : client_(host.context, host.channel.machine(), host.channel.loop(), unchecked_, "follower",
                host.rng.fork("client")),
        timer_(host.channel.loop()) {
    client_.set_endpoints(host.members(Member::kZookeeperPort));
    client_.on_over([this] { read_later(); });
    client_.on_event([this](const verify::ZnodeEvent& /*event*/) { read_later(); });
    read_later();
  }

 private:
  void read_later() {
    timer_.start(kFollowerPause, [this] { read(); });
  }
  void read() {
    if (!client_.has_session()) return client_.begin(kTtl, [this] { read_later(); });
    client_.ask({.kind = verify::ZnodeRequest::Kind::Data, .path = kModeKey, .watch = true},
                [this](const verify::ZnodeReply* reply) {
                  reply != nullptr && reply->error == verify::ZnodeError::Ok ? set_value(reply->value) : read_later();
                });
  }

  History unchecked_;
  ZookeeperClient client_;
  env::Timer timer_;
};

// The queries wait for longer than a world lasts, so only the member's decision can bring a new value.
class ConsulFollower final : public Follower {
 public:
  explicit ConsulFollower(Host& host) : host_(host) { ask_later(); }

 private:
  void ask_later() {
    timer_.start(kFollowerPause, [this] {
      client_.use(host_.any_member(Member::kConsulPort));
      client_.request("", fmt::format("GET /v1/kv/mode?raw&index={}&wait=10m", index_), "", [this] {
        if (client_.answer().status != 200) return;
        index_ = client_.answer().index;
        set_value(client_.answer().body);
      });
    });
  }

  Host& host_;
  verify::ConsulHistory unchecked_;
  ConsulClient client_{host_.context, host_.channel, unchecked_, [this] { ask_later(); }};
  env::Timer timer_{host_.channel.loop()};
  int64_t index_ = 0;
};

}  // namespace

std::unique_ptr<Follower> make_follower(Dialect dialect, Host& host) {
  if (dialect == Dialect::Etcd) return std::make_unique<EtcdFollower>(host);
  if (dialect == Dialect::ZooKeeper) return std::make_unique<ZookeeperFollower>(host);
  if (dialect == Dialect::Consul) return std::make_unique<ConsulFollower>(host);
  return std::make_unique<LibraryFollower>(host);
}

}  // namespace witan::sim::restores
