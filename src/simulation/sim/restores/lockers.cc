// Simulated clients that take and release a lock across a restore of the cluster, one for each API and one for the
// client library. token() is the fencing token while the client is sure that it holds the lock, and 0 otherwise.
#include <fmt/format.h>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "client/connection/api.h"
#include "client/connection/mutex.h"
#include "foundation/env/timer.h"
#include "foundation/wire/json.h"
#include "simulation/sim/consul_client.h"
#include "simulation/sim/restores/clients.h"
#include "simulation/sim/zookeeper_client.h"

namespace witan::sim::restores {
namespace {

// Some locks are held for longer than a restore takes, and the short ones let the holder change after the backup.
Duration draw_holding_time(Rng& rng) { return milliseconds(rng.between(50, rng.chance(1, 2) ? 500 : 6000)); }

// Sends one request at a time. After an unknown outcome the client leaves its session to expire, so that the client
// never has to find out whether it holds the lock.
class PollingLocker : public Locker {
 public:
  explicit PollingLocker(Host& host) : host_(host), timer_(host.channel.loop()) { pause(); }
  int64_t token() const override { return host_.now() < sure_until() ? token_ : 0; }

 protected:
  // Each of these requests ends with pause(), extended(), acquired() or abandon().
  virtual void open() = 0;
  virtual void renew() = 0;
  virtual void acquire() = 0;
  virtual void release(int64_t held) = 0;
  virtual Instant sure_until() const { return sure_until_; }

  Host& host() const { return host_; }
  void pause() {
    timer_.start(milliseconds(host_.rng.between(50, 300)), [this] { step(); });
  }
  // The present request has opened or renewed the session.
  void extended() {
    has_session_ = true;
    sure_until_ = sent_ + kTtl;
    pause();
  }
  void acquired(int64_t granted) {
    token_ = granted;
    release_at_ = host_.now() + draw_holding_time(host_.rng);
    pause();
  }
  void abandon() {
    has_session_ = false;
    token_ = 0;
    pause();
  }

 private:
  void step() {
    sent_ = host_.now();
    if (!has_session_) return open();
    // Renews the session after a third of its TTL.
    if (sent_ + kTtl * 2 / 3 > sure_until_) return renew();
    if (token_ == 0) return acquire();
    sent_ < release_at_ ? pause() : release(std::exchange(token_, 0));
  }

  Host& host_;
  env::Timer timer_;
  bool has_session_ = false;
  int64_t token_ = 0;
  Instant sent_;
  Instant sure_until_;
  Instant release_at_;
};

class EtcdLocker final : public PollingLocker {
 public:
  using PollingLocker::PollingLocker;

 private:
  static constexpr const char* kKey = "/etcd-lock";

  void open() override {
    api_.grant({.ttl = kTtl / seconds(1)}, kCallTimeout, [this](const Result<client::LeaseGrantResponse>& granted) {
      if (!granted) return pause();
      lease_ = granted->id;
      extended();
    });
  }
  void renew() override {
    api_.keep_alive({.id = lease_}, kCallTimeout, [this](const Result<client::LeaseKeepAliveResponse>& renewed) {
      if (!renewed) return pause();
      renewed->ttl > 0 ? extended() : abandon();
    });
  }
  void acquire() override {
    api_.txn(if_created_at(0, {client::PutRequest{.key = kKey, .lease = lease_}}), kCallTimeout,
             [this](const Result<client::TxnResponse>& done) {
               if (!done) return abandon();
               done->succeeded ? acquired(done->header.revision) : pause();
             });
  }
  void release(int64_t held) override {
    api_.txn(if_created_at(held, {client::DeleteRangeRequest{.key = kKey}}), kCallTimeout,
             [this](const Result<client::TxnResponse>& done) { done ? pause() : abandon(); });
  }
  static client::TxnRequest if_created_at(int64_t revision, const client::RequestOp& operation) {
    return {.compare = {client::Compare::create_revision(kKey, client::CompareResult::Equal, revision)},
            .success = {operation}};
  }

  client::Api api_{host().channel.loop(), host().channel, host().members(Member::kClientPort), host().rng.fork("api")};
  client::LeaseId lease_ = 0;
};

class ZookeeperLocker final : public PollingLocker {
 public:
  explicit ZookeeperLocker(Host& own) : PollingLocker(own) {
    client_.set_endpoints(own.members(Member::kZookeeperPort));
    client_.on_over([this] { abandon(); });
  }
  bool is_attached() const override { return client_.connected(); }

 private:
  using Kind = verify::ZnodeOp::Kind;

  Instant sure_until() const override { return client_.surely_until(); }
  void open() override {
    client_.abandon();
    client_.begin(kTtl, [this] { extended(); });
  }
  void renew() override { extended(); }  // the client sends pings while it is idle
  void acquire() override {
    if (!client_.connected()) return pause();
    client_.ask(write(Kind::Create), [this](const verify::ZnodeReply* reply) {
      if (reply == nullptr) return abandon();
      if (reply->error != verify::ZnodeError::Ok) return pause();
      // Only the answer to a ping extends ZookeeperClient::surely_until().
      client_.ask({.kind = verify::ZnodeRequest::Kind::Ping}, [](const verify::ZnodeReply* /*reply*/) {});
      acquired(reply->zxid);
    });
  }
  void release(int64_t /*held*/) override {
    client_.ask(write(Kind::Delete),
                [this](const verify::ZnodeReply* reply) { reply != nullptr ? pause() : abandon(); });
  }
  static verify::ZnodeRequest write(Kind kind) {
    return {.kind = verify::ZnodeRequest::Kind::Write,
            .ops = {{.kind = kind, .path = "/znode-lock", .ephemeral = true}}};
  }

  History unchecked_;
  ZookeeperClient client_{host().context, host().channel.machine(), host().channel.loop(), unchecked_,
                          "locker",       host().rng.fork("client")};
};

class ConsulLocker final : public PollingLocker {
 public:
  using PollingLocker::PollingLocker;

 private:
  void open() override {
    const std::string body = fmt::format(R"({{"TTL":"{}","LockDelay":"1ms"}})", wire::duration_text(kTtl));
    send("PUT /v1/session/create", body, [this] {
      if (client_.answer().status != 200) return pause();
      session_ = wire::JsonDocument(client_.answer().body).root()["ID"].text();
      extended();
    });
  }
  void renew() override {
    send("PUT /v1/session/renew/" + session_, "", [this] {
      if (client_.answer().status == 404) return abandon();
      client_.answer().status == 200 ? extended() : pause();
    });
  }
  // A transaction, because only its answer has the index of the write.
  void acquire() override {
    send("PUT /v1/txn", fmt::format(R"([{{"KV":{{"Verb":"lock","Key":"lock","Session":"{}"}}}}])", session_), [this] {
      if (client_.answer().status == 409) return pause();
      if (client_.answer().status != 200) return abandon();
      const wire::JsonDocument answer(client_.answer().body);
      acquired(static_cast<int64_t>(answer.root()["Results"].items().front()["KV"]["ModifyIndex"].number<uint64_t>()));
    });
  }
  void release(int64_t /*held*/) override {
    send("PUT /v1/kv/lock?release=" + session_, "", [this] { client_.answer().status == 200 ? pause() : abandon(); });
  }
  void send(std::string_view line, std::string_view body, Task ended) {
    if (client_.answer().status == 0) client_.use(host().any_member(Member::kConsulPort));
    client_.request("unused", line, body, std::move(ended));
  }

  verify::ConsulHistory unchecked_;
  ConsulClient client_{host().context, host().channel, unchecked_, [] {}};
  std::string session_;
};

class LibraryLocker final : public Locker {
 public:
  explicit LibraryLocker(Host& host) : host_(host) { lock_later(); }
  int64_t token() const override { return session_.holds(place_.lease) ? client::Mutex::token(place_) : 0; }

 private:
  void lock_later() {
    timer_.start(milliseconds(100), [this] {
      mutex_.lock(Instant::never(),
                  [this](const Result<client::Place>& place) { place ? hold(*place) : lock_later(); });
    });
  }
  void hold(const client::Place& place) {
    place_ = place;
    timer_.start(draw_holding_time(host_.rng), [this] {
      mutex_.unlock(std::exchange(place_, {}).ticket);
      lock_later();
    });
  }

  Host& host_;
  client::Api api_{host_.channel.loop(), host_.channel, host_.members(Member::kClientPort), host_.rng.fork("api")};
  client::Session session_{api_, {.ttl = kTtl}};
  client::Mutex mutex_{session_, "/library-lock"};
  client::Place place_;
  env::Timer timer_{host_.channel.loop()};
};

}  // namespace

std::unique_ptr<Locker> make_locker(Dialect dialect, Host& host) {
  if (dialect == Dialect::Etcd) return std::make_unique<EtcdLocker>(host);
  if (dialect == Dialect::ZooKeeper) return std::make_unique<ZookeeperLocker>(host);
  if (dialect == Dialect::Consul) return std::make_unique<ConsulLocker>(host);
  return std::make_unique<LibraryLocker>(host);
}

}  // namespace witan::sim::restores
