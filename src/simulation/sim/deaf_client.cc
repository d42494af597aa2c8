// Clients that send many requests and read no answer: a watch of all keys and large reads of etcd, or a series of
// ZooKeeper reads. A member holds a bounded number of bytes for each such client, and other clients are unaffected
// (core P5).
#include <utility>

#include "simulation/sim/etcd.h"
#include "simulation/sim/workload.h"
#include "simulation/sim/zookeeper.h"

namespace witan::sim {
namespace {

constexpr size_t kReads = 90;          // etcd calls ...
constexpr size_t kRangesOfARead = 32;  // ... with this many ranges each, which etcd's limit allows
constexpr size_t kZnodeReads = 400;

class DeafClient final : public Workload, private env::ConnectionHandler {
 public:
  DeafClient(Context context, MachineId machine, int number, History& history, Rng rng)
      : Workload(context, machine, "deaf" + std::to_string(number), history, std::move(rng)),
        network_(context.network.at(machine)) {}

  void start() override { come_later(); }
  void stop() override {
    Workload::stop();
    hang_up();
  }
  std::string unfinished(const verify::Truth&) const override { return ""; }
  void set_members(const std::vector<const Member*>& members) override { members_ = members; }
  void reconnect() override {
    hang_up();
    come_later();
  }
  void quit() override {
    stop();
    channel_.quit();
  }

 private:
  void come_later();
  void come();
  void begin(std::unique_ptr<env::Connection> connection, bool etcd);
  void ask_etcd();
  void ask_zookeeper();
  void write(std::string_view bytes);
  void hang_up() {
    ++visit_;
    connection_.reset();
    grpc_.reset();
  }
  // Runs `task` later, unless the connection was closed or replaced in the meantime.
  template <class What>
  void while_here(Duration least, Duration most, What task) {
    later(least, most, [this, visit = visit_, task] {
      if (visit == visit_) task();
    });
  }

  void on_bytes(std::string_view bytes) override;
  void on_closed(std::string_view) override { reconnect(); }

  std::unique_ptr<env::Network> network_;
  std::vector<const Member*> members_;
  uint64_t visit_ = 0;
  std::unique_ptr<wire::GrpcClientConnection> grpc_;
  std::unique_ptr<env::Connection> connection_;
};

void DeafClient::come_later() {
  while_here(Duration(0), seconds(3), [this] {
    if (!stopping_) come();
  });
}

void DeafClient::come() {
  const Member& member = *members_[rng_.below(members_.size())];
  const bool etcd = rng_.chance(1, 2);
  network_->connect(channel_.loop(), etcd ? member.client_address() : member.zookeeper_address(), seconds(2),
                    [this, etcd, visit = visit_](Result<std::unique_ptr<env::Connection>> made) {
                      if (visit != visit_) return;
                      made ? begin(std::move(*made), etcd) : come_later();
                    });
}

void DeafClient::begin(std::unique_ptr<env::Connection> connection, bool etcd) {
  connection_ = std::move(connection);
  connection_->start(*this);
  etcd ? ask_etcd() : ask_zookeeper();
  while_here(seconds(2), seconds(8), [this] { reconnect(); });
}

// Reads until both sides have agreed on HTTP/2 windows that are larger than the initial ones.
void DeafClient::ask_etcd() {
  constexpr uint32_t kEverything = uint32_t{1} << 30;
  grpc_ = std::make_unique<wire::GrpcClientConnection>(
      wire::GrpcClientOptions{.stream_window = kEverything, .connection_window = kEverything});
  write(grpc_->take_output());
  while_here(milliseconds(100), milliseconds(500), [this] {
    connection_->pause_reading(true);
    const std::string all(1, '\0');
    const wire::StreamId watch = grpc_->start("/etcdserverpb.Watch/Watch");
    verify::WatchAttachment wanted{.begin = all, .end = all};
    wanted.prev_kv = true;
    grpc_->send(watch, etcd::encode_watch(wanted, 1));
    verify::Txn txn;
    for (size_t i = 0; i < kRangesOfARead; ++i) txn.then.emplace_back(verify::Range{.begin = all, .end = all});
    const std::string read = etcd::encode(txn, false);
    for (size_t i = 0; i < kReads; ++i) grpc_->call("/etcdserverpb.KV/Txn", read);
    write(grpc_->take_output());
  });
}

void DeafClient::ask_zookeeper() {
  using enum verify::ZnodeRequest::Kind;
  connection_->pause_reading(true);
  std::string bytes = zookeeper::encode({.timeout = context_.plan.settings.zookeeper_tick * 4, .password = {}});
  for (size_t i = 1; i <= kZnodeReads; ++i) {
    const verify::ZnodeRequest request{.kind = i % 2 == 0 ? Children : Exists, .path = "/"};
    bytes += zookeeper::encode(static_cast<int32_t>(i), request);
  }
  write(bytes);
}

void DeafClient::write(std::string_view bytes) {
  Chain chain;
  chain.append(bytes);
  connection_->write(std::move(chain));
}

void DeafClient::on_bytes(std::string_view bytes) {
  if (grpc_ == nullptr) return;
  if (!grpc_->on_bytes(bytes)) return reconnect();
  if (const std::string answer = grpc_->take_output(); !answer.empty()) write(answer);
}

}  // namespace

std::unique_ptr<Workload> make_deaf_client(Context context, MachineId machine, int number, History& history, Rng rng) {
  return std::make_unique<DeafClient>(context, machine, number, history, std::move(rng));
}

}  // namespace witan::sim
