// ZookeeperGuest: a guest that logs in with the scheme "digest". Each connection has a new session and a random user.
#include <deque>
#include <optional>
#include <tuple>
#include <utility>

#include <fmt/format.h>

#include "foundation/base/guard.h"
#include "simulation/sim/access/clients.h"
#include "simulation/sim/access/record.h"
#include "simulation/sim/zookeeper.h"

namespace witan::sim {
namespace {

class ZookeeperGuest final : public Workload, private env::ConnectionHandler {
 public:
  ZookeeperGuest(Context context, MachineId machine, int number, History& history, Rng rng)
      : Workload(context, machine, fmt::format("guest{}", number), history, rng),
        record_(history.recipe_as<AccessRecord>()), network_(context.network.at(machine)) {}

  void start() override;
  void stop() override {
    stopping_ = true;
    reconnect();
  }
  std::string unfinished(const verify::Truth& /*truth*/) const override { return ""; }
  void set_members(const std::vector<const Member*>& members) override {
    endpoints_.clear();
    for (const Member* member : members) endpoints_.push_back(member->zookeeper_address());
  }
  void reconnect() override {
    channel_.loop().post([this] { connection_.reset(); });
  }

 private:
  using Kind = verify::AccessUse::Kind;
  using Request = verify::ZnodeRequest;

  void connect();
  void ask(Request request);
  void on_bytes(std::string_view bytes) override;
  void on_closed(std::string_view /*reason*/) override { reconnect(); }
  void on_packet(const zookeeper::Head& head);
  void note(Kind kind, const std::string& path, int64_t zxid);
  void write(const std::string& bytes) {
    Chain chain;
    chain.append(bytes);
    connection_->write(std::move(chain));
  }

  AccessRecord& record_;
  std::unique_ptr<env::Network> network_;
  std::vector<env::Address> endpoints_;
  std::unique_ptr<env::Connection> connection_;
  std::string user_;  // of the connection, like the fields below
  std::string password_;
  std::string received_;
  std::deque<Request> waiting_;
  bool welcomed_ = false;
  bool connecting_ = false;
  Guard guard_;
};

void ZookeeperGuest::start() {
  later(Duration(0), context_.plan.clients.think * 2, [this] {
    if (stopping_) return;
    start();
    if (connection_ == nullptr) return connect();
    if (waiting_.size() > 20 || rng_.chance(1, 100)) return reconnect();
    const std::string path = fmt::format("{}{}", kGuestPrefix, rng_.below(kGuestKeys));
    const auto kind = static_cast<verify::ZnodeOp::Kind>(rng_.below(3));
    if (rng_.chance(1, 2)) return ask(Request{.kind = Request::Kind::Data, .path = path});
    ask(Request{.kind = Request::Kind::Write, .ops = {{.kind = kind, .path = path}}});
  });
}

void ZookeeperGuest::connect() {
  if (std::exchange(connecting_, true)) return;
  auto connected = [this](Result<std::unique_ptr<env::Connection>> connection) {
    connecting_ = false;
    if (!connection || stopping_) return;
    connection_ = std::move(*connection);
    connection_->start(*this);
    received_.clear();
    waiting_.clear();
    welcomed_ = false;
    std::tie(user_, password_) = record_.draw_login(rng_);
    write(zookeeper::encode({.timeout = seconds(2)}) + zookeeper::encode_login(user_ + ':' + password_));
    ask({.kind = Request::Kind::AddWatch, .path = "/", .recursive = true});
  };
  network_->connect(channel_.loop(), endpoints_[rng_.below(endpoints_.size())], seconds(1), guard_.wrap(connected));
}

void ZookeeperGuest::ask(Request request) {
  write(zookeeper::encode(1, request));
  waiting_.push_back(std::move(request));
}

void ZookeeperGuest::on_bytes(std::string_view bytes) {
  received_ += bytes;
  while (const std::optional<std::string> packet = zookeeper::take_packet(received_)) {
    if (std::exchange(welcomed_, true)) on_packet(zookeeper::decode_head(*packet));
  }
}

// The creation and deletion of a znode are also shown to callers with a right below it, so they are not recorded.
void ZookeeperGuest::on_packet(const zookeeper::Head& head) {
  if (zookeeper::is_event(head)) {
    const verify::ZnodeEvent event = zookeeper::decode_event(head, now());
    const bool is_public = event.path == "/zookeeper/config";
    if (event.type == verify::ZnodeEvent::Type::DataChanged && !is_public) note(Kind::Event, event.path, event.zxid);
  }
  if (head.xid < 0) return;
  const Request request = std::move(waiting_.at(0));
  waiting_.pop_front();
  if (head.error != 0) return;
  if (request.kind == Request::Kind::Data) note(Kind::Answer, request.path, head.zxid);
  if (request.kind == Request::Kind::Write) note(Kind::Change, request.ops[0].path, head.zxid);
}

// Each use also shows that the login succeeded.
void ZookeeperGuest::note(Kind kind, const std::string& path, int64_t zxid) {
  record_.uses.push_back({.kind = Kind::Login, .user = user_, .password = password_, .returned = now()});
  record_.uses.push_back({kind, user_, password_, kind == Kind::Change, path, "", zxid});
  record_.uses.back().returned = now();
  ++record_.counts[kind == Kind::Event ? "access: znode events" : "access: znode requests allowed"];
}

}  // namespace

std::unique_ptr<Workload> make_zookeeper_guest(Context context, MachineId machine, int number, History& history,
                                               Rng rng) {
  return std::make_unique<ZookeeperGuest>(context, machine, number, history, rng);
}

}  // namespace witan::sim
