// Guest: a client whose rights and password change while it works.
#include <algorithm>
#include <tuple>
#include <utility>
#include <variant>

#include <fmt/format.h>

#include "foundation/proto/etcd/rpc.pb.h"
#include "simulation/sim/access/clients.h"
#include "simulation/sim/access/record.h"
#include "simulation/sim/etcd.h"

namespace witan::sim {
namespace {

class Guest final : public Workload {
 public:
  Guest(Context context, MachineId machine, int number, History& history, Rng rng)
      : Workload(context, machine, fmt::format("guest{}", number), history, rng),
        record_(history.recipe_as<AccessRecord>()), watches_(number % 3 == 0) {}

  void start() override {
    later(Duration(0), context_.plan.clients.think * 2, [this] {
      if (stopping_) return;
      if (token_.empty()) return log_in();
      watches_ ? watch() : call();
    });
  }
  std::string unfinished(const verify::Truth& /*truth*/) const override { return busy_ ? name_ + ": an answer" : ""; }

 private:
  using Kind = verify::AccessUse::Kind;

  void log_in();
  void call();
  void watch();
  void on_watch(const etcd::WatchResponse& response);
  void on_failure(const RpcResult& result);
  void note(const verify::Operation& operation, const verify::AccessUse& use);
  void note(verify::AccessUse use, bool write, const std::string& begin, const std::string& end = "");
  verify::Operation draw();
  verify::Range draw_keys() {
    const uint64_t first = rng_.below(kGuestKeys);
    const uint64_t last = first + 1 + rng_.below(kGuestKeys - first);
    return {.begin = fmt::format("/g/{}", first), .end = rng_.chance(2, 3) ? "" : fmt::format("/g/{}", last)};
  }
  verify::AccessUse use_of(Kind kind, int64_t revision) const {
    return {.kind = kind, .user = user_, .password = password_, .revision = revision, .returned = now()};
  }

  AccessRecord& record_;
  const bool watches_;
  std::string user_;
  std::string password_;
  std::string token_;  // of user_ and password_; empty: the next step is a login
  int64_t last_revision_ = 1;
  Channel::StreamKey stream_ = 0;
  bool busy_ = false;
};

// A login is not linearizable, because a member without a leader checks the password against its own tables.
void Guest::log_in() {
  std::tie(user_, password_) = record_.draw_login(rng_);
  etcdserverpb::AuthenticateRequest request;
  request.set_name(user_);
  request.set_password(password_);
  busy_ = true;
  channel_.set_common_headers({});
  channel_.call("/etcdserverpb.Auth/Authenticate", request.SerializeAsString(), seconds(2),
                [this](const RpcResult& result) {
                  busy_ = false;
                  etcdserverpb::AuthenticateResponse response;
                  if (!result.ok() || !response.ParseFromString(result.message)) return on_failure(result);
                  token_ = response.token();
                  channel_.set_common_headers({{"token", token_}});
                  record_.uses.push_back(use_of(Kind::Login, 0));
                  ++record_.counts["access: logins"];
                  start();
                });
}

// The guest often keeps a rejected token, so that other members get it, too.
void Guest::on_failure(const RpcResult& result) {
  const bool is_stale = result.status == wire::GrpcStatus::Unauthenticated;
  if (result.status == wire::GrpcStatus::PermissionDenied) ++record_.counts["access: calls denied"];
  if (is_stale) ++record_.counts["access: tokens rejected"];
  if (rng_.chance(1, is_stale ? 3 : 20)) token_.clear();
  if (rng_.chance(1, result.outcome == RpcOutcome::Answered ? 10 : 2)) channel_.reconnect();
  start();
}

verify::Operation Guest::draw() {
  verify::Range keys = draw_keys();
  verify::Put put{.key = keys.begin, .value = name_, .prev_kv = rng_.chance(1, 4)};
  const uint64_t dice = rng_.below(10);
  if (dice < 4) return put;
  if (dice < 5) return verify::Delete{.begin = keys.begin, .end = keys.end, .prev_kv = rng_.chance(1, 4)};
  if (dice < 9) return keys;
  return verify::Txn{.when = {{.key = draw_keys().begin}}, .then = {put}, .otherwise = {draw_keys()}};
}

void Guest::call() {
  const verify::Operation operation = draw();
  const bool serializable = std::holds_alternative<verify::Range>(operation) && rng_.chance(1, 2);
  busy_ = true;
  channel_.call(etcd::path_of(operation), etcd::encode(operation, serializable), milliseconds(rng_.between(50, 3000)),
                [this, operation, serializable, invoked = now()](const RpcResult& result) {
                  busy_ = false;
                  if (!result.ok()) return on_failure(result);
                  const verify::Reply reply = etcd::decode_reply(operation, result.message);
                  const bool changed = verify::says_changed(operation, reply);
                  verify::AccessUse use = use_of(changed ? Kind::Change : Kind::Answer, reply.revision);
                  if (!serializable) use.invoked = invoked;
                  note(operation, use);
                  ++record_.counts[changed ? "access: writes allowed" : "access: reads allowed"];
                  start();
                });
}

// Records each right that an operation of draw() needs.
void Guest::note(const verify::Operation& operation, const verify::AccessUse& use) {
  if (const auto* put = std::get_if<verify::Put>(&operation)) {
    note(use, true, put->key);
    if (put->prev_kv) note(use, false, put->key);
  } else if (const auto* erase = std::get_if<verify::Delete>(&operation)) {
    note(use, true, erase->begin, erase->end);
    if (erase->prev_kv) note(use, false, erase->begin, erase->end);
  } else if (const auto* range = std::get_if<verify::Range>(&operation)) {
    note(use, false, range->begin, range->end);
  } else {
    const auto& txn = std::get<verify::Txn>(operation);
    note(use, false, txn.when[0].key);
    note(std::get<verify::Put>(txn.then[0]), use);
    note(std::get<verify::Range>(txn.otherwise[0]), use);
  }
}

void Guest::note(verify::AccessUse use, bool write, const std::string& begin, const std::string& end) {
  use.write = write;
  use.begin = begin;
  use.end = end;
  record_.uses.push_back(std::move(use));
}

// The watch stays until the member ends it.
void Guest::watch() {
  const verify::Range keys = draw_keys();
  stream_ = channel_.open(
      "/etcdserverpb.Watch/Watch", [this](std::string_view bytes) { on_watch(etcd::decode_watch(bytes, now())); },
      [this](const RpcResult& result) { on_failure(result); });
  const int64_t from = rng_.chance(1, 2) ? 0 : std::max<int64_t>(1, last_revision_ - 20);
  channel_.send(stream_, etcd::encode_watch({.begin = keys.begin, .end = keys.end, .start_revision = from}, 1));
}

void Guest::on_watch(const etcd::WatchResponse& response) {
  for (const verify::WatchMessage& message : response.messages) {
    last_revision_ = std::max(last_revision_, message.header_revision);
    for (const verify::WatchEvent& event : message.events) {
      note(use_of(Kind::Event, event.now.mod_revision), false, event.key);
      ++record_.counts["access: events"];
    }
  }
  const verify::WatchMessage& last = response.messages.back();
  if (last.kind != verify::WatchMessage::Kind::Canceled) return;
  if (response.messages.size() == 1 && last.compact_revision <= 0)
    ++record_.counts["path: an open watch lost its right"];
  channel_.close(stream_);
  if (rng_.chance(1, 4)) token_.clear();
  start();
}

}  // namespace

std::unique_ptr<Workload> make_guest(Context context, MachineId machine, int number, History& history, Rng rng) {
  return std::make_unique<Guest>(context, machine, number, history, rng);
}

}  // namespace witan::sim
