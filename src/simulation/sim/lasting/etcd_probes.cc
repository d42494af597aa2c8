// The probes that use etcd's API: as a plain gRPC client with a list of endpoints, and through the client library.
#include <memory>
#include <optional>
#include <string>

#include "client/connection/api.h"
#include "client/connection/session.h"
#include "client/connection/watch.h"
#include "foundation/env/timer.h"
#include "simulation/sim/etcd.h"
#include "simulation/sim/lasting/probes.h"
#include "simulation/sim/lasting/promise.h"
#include "simulation/sim/workload.h"

namespace witan::sim::lasting {
namespace {

// The default of the library. It is shorter than the promised pauses, so some calls of each probe reach their deadline.
constexpr Duration kCallDeadline = seconds(5);

std::string etcd_key_of(const ProbeHost& host) { return std::string(kLibraryPrefix) + host.settings.key; }

// Has one connection, and takes the next endpoint only after that connection has ended.
class GrpcProbe : public Probe {
 protected:
  explicit GrpcProbe(ProbeHost& host) : host_(host), channel_(host.loop(), host.network(), host.rng.fork("channel")) {
    channel_.set_endpoints(host.addresses(Member::kClientPort), client::Channel::Choice::InTurn);
    channel_.set_keep_alive(kOwnTimeout / 2);
  }

  // Asks for a leader, as Go's client does for its leases, and kube-apiserver for its watches.
  client::Channel::StreamKey open(const char* path, Function<void(std::string_view)> on_message, Task again) {
    auto on_end = [this, again = std::move(again)](const RpcResult& /*end*/) mutable {
      reopening_.start(kProbePause, std::move(again));
    };
    return channel_.open(path, std::move(on_message), std::move(on_end), {{"hasleader", "true"}});
  }

  ProbeHost& host_;
  client::Channel channel_;

 private:
  env::Timer reopening_{host_.loop()};
};

class GrpcWriter final : public GrpcProbe {
 public:
  explicit GrpcWriter(ProbeHost& host) : GrpcProbe(host) {
    grant();
    write();
  }

 private:
  void write() {
    const verify::Put put{.key = etcd_key_of(host_), .value = host_.next_value()};
    channel_.call(etcd::path_of(put), etcd::encode(put, false), kCallDeadline, [this](const RpcResult& result) {
      if (result.ok()) host_.on_acknowledged();
      writing_.start(kProbePause, [this] { write(); });
    });
  }

  void grant() {
    channel_.call("/etcdserverpb.Lease/LeaseGrant", etcd::encode_grant(0, host_.settings.session / seconds(1)),
                  kCallDeadline, [this](const RpcResult& result) {
                    if (!result.ok()) return renewing_.start(kProbePause, [this] { grant(); });
                    lease_ = etcd::decode_grant(result.message).id;
                    extend();
                    keep_alive();
                  });
  }
  void keep_alive() {
    const auto on_answer = [this](std::string_view answer) {
      if (etcd::decode_keep_alive(answer).ttl_s <= 0) return host_.on_session_lost();
      extend();
      renewing_.start(host_.settings.session / 3, [this] { channel_.send(stream_, etcd::encode_lease_id(lease_)); });
    };
    stream_ = open("/etcdserverpb.Lease/LeaseKeepAlive", on_answer, [this] { keep_alive(); });
    channel_.send(stream_, etcd::encode_lease_id(lease_));
  }
  // Go's client gives up a lease by itself after one TTL without an answer.
  void extend() {
    expiry_.start(host_.settings.session, [this] { host_.on_session_lost(); });
  }

  int64_t lease_ = 0;
  client::Channel::StreamKey stream_ = 0;
  env::Timer writing_{host_.loop()};
  env::Timer renewing_{host_.loop()};
  env::Timer expiry_{host_.loop()};
};

class GrpcFollower final : public GrpcProbe {
 public:
  explicit GrpcFollower(ProbeHost& host) : GrpcProbe(host) { watch(); }

 private:
  void watch() {
    const client::Channel::StreamKey stream =
        open("/etcdserverpb.Watch/Watch", [this](std::string_view bytes) { on_message(bytes); }, [this] { watch(); });
    channel_.send(stream, etcd::encode_watch({.begin = etcd_key_of(host_), .start_revision = next_}, 1));
  }
  void on_message(std::string_view bytes) {
    for (const verify::WatchMessage& message : etcd::decode_watch(bytes, {}).messages) {
      if (message.events.empty()) continue;
      host_.on_seen(message.events.back().now.value);
      next_ = message.events.back().now.mod_revision + 1;
    }
  }

  int64_t next_ = 1;
};

class LibraryProbe : public Probe {
 protected:
  explicit LibraryProbe(ProbeHost& host)
      : host_(host), channel_(host.loop(), host.network(), host.rng.fork("channel")),
        api_(host.loop(), channel_, host.addresses(Member::kClientPort), host.rng.fork("api")) {}

  ProbeHost& host_;
  client::Channel channel_;
  client::Api api_;
};

class LibraryWriter final : public LibraryProbe {
 public:
  explicit LibraryWriter(ProbeHost& host) : LibraryProbe(host), session_(api_, {.ttl = host.settings.session}) {
    session_.listen({.on_lost = [this](client::LeaseId /*lease*/) { host_.on_session_lost(); }});
    write();
  }

 private:
  void write() {
    api_.put({.key = etcd_key_of(host_), .value = host_.next_value()}, kCallDeadline, [this](const auto& response) {
      if (response) host_.on_acknowledged();
      writing_.start(kProbePause, [this] { write(); });
    });
  }

  client::Session session_;
  env::Timer writing_{host_.loop()};
};

class LibraryWatcher final : public LibraryProbe {
 public:
  explicit LibraryWatcher(ProbeHost& host) : LibraryProbe(host) {}

 private:
  void on_batch(const client::WatchBatch& batch) {
    if (!batch.events.empty()) host_.on_seen(batch.events.back().kv.value);
  }

  client::Watch watch_{api_,
                       {.key = etcd_key_of(host_), .start = 1},
                       {.on_batch = [this](const client::WatchBatch& batch) { on_batch(batch); },
                        .on_end = [](const client::WatchEnd& /*end*/) {}}};
};

}  // namespace

std::unique_ptr<Probe> make_etcd_probe(Role role, ProbeHost& host) {
  if (role == Role::Writer) return std::make_unique<GrpcWriter>(host);
  return std::make_unique<GrpcFollower>(host);
}

std::unique_ptr<Probe> make_library_probe(Role role, ProbeHost& host) {
  if (role == Role::Writer) return std::make_unique<LibraryWriter>(host);
  return std::make_unique<LibraryWatcher>(host);
}

}  // namespace witan::sim::lasting
