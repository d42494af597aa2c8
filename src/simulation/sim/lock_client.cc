// LockClient and Candidate: clients of etcd's locks and elections. A client that holds the lock or was elected writes
// until it releases the lock, or until its lease may have expired. Each write compares the key that the client holds
// (fencing).
#include <optional>
#include <utility>

#include <fmt/format.h>

#include "simulation/sim/etcd.h"
#include "simulation/sim/lease_holder.h"
#include "simulation/sim/workload.h"

namespace witan::sim {
namespace {

constexpr int64_t kTtlSeconds = 3;

// The common part of locks and elections: a lease, a key in the queue, the hold with its fenced writes, and the
// release.
class QueueClient : public Workload {
 public:
  QueueClient(Context context, MachineId machine, std::string name, int number, std::string queue, History& history,
              Rng rng)
      : Workload(context, machine, std::move(name), history, std::move(rng)), number_(number), queue_(std::move(queue)),
        holder_(channel_, context.scheduler, history) {}

  void start() override { begin(); }
  void stop() override {
    Workload::stop();
    if (!busy_ && !holding_) holder_.abandon();
  }
  std::string unfinished(const verify::Truth&) const override {
    return busy_ || holding_ ? name_ + ": release of its lock" : "";
  }

 protected:
  virtual void enter(int64_t lease) = 0;  // must call granted() or give_up()
  virtual void leave() = 0;               // must call left() or give_up()

  void granted(const std::string& key) {
    busy_ = false;
    holding_ = true;
    key_ = key;
    hold_.emplace(
        verify::Hold{.holder = name_ + " " + key, .token = 0, .from = now(), .until = holder_.surely_until()});
    if (hold_->until <= now()) return end_hold(false);
    ask_token();
  }
  void give_up() {
    busy_ = false;
    holder_.abandon();
    begin();
  }
  void left() {
    busy_ = false;
    // Half of the leases are used again for the next hold.
    if (!rng_.chance(1, 2)) holder_.abandon();
    begin();
  }

  const int number_;
  const std::string queue_;
  LeaseHolder holder_;
  std::string key_;

 private:
  void begin() {
    if (stopping_) return holder_.abandon();
    later(milliseconds(10), milliseconds(600), [this] {
      if (stopping_) return holder_.abandon();
      busy_ = true;
      if (holder_.has() && holder_.surely_until() > now()) return enter(holder_.id());
      holder_.abandon();
      const int64_t id = number_ * 1'000'000 + static_cast<int64_t>(++leases_);
      holder_.grant(id, kTtlSeconds, [this, id](bool granted) {
        if (!granted) return give_up();
        enter(id);
      });
    });
  }
  // The fencing token is the create revision of the key.
  void ask_token() {
    const verify::Operation read = verify::Range{.begin = key_, .end = {}};
    channel_.call(etcd::path_of(read), etcd::encode(read, false), seconds(2), [this, read](const RpcResult& result) {
      if (!result.ok()) return end_hold(false);
      const verify::Reply reply = etcd::decode_reply(read, result.message);
      const auto& kvs = std::get<verify::RangeReply>(reply.answer).kvs;
      if (kvs.empty()) return end_hold(false);
      hold_->token = kvs.front().version.create_revision;
      act(static_cast<int>(rng_.below(4)));
    });
  }
  // Sends up to `writes` fenced writes, each after a random delay, and then ends the hold.
  void act(int writes) {
    hold_->until = holder_.surely_until();
    if (writes == 0 || hold_->until <= now()) return end_hold(true);
    // Some holds last so long that the leases of waiting clients may expire.
    const Duration longest = rng_.chance(1, 10) ? seconds(6) : milliseconds(200);
    later(milliseconds(5), longest, [this, writes] {
      if (holder_.surely_until() <= now()) return end_hold(false);
      write(writes);
    });
  }
  void write(int writes) {
    verify::Txn fenced;
    fenced.when.push_back({.key = key_,
                           .target = verify::Compare::Target::Create,
                           .relation = verify::Compare::Relation::Equal,
                           .number = hold_->token,
                           .text = {}});
    fenced.then.emplace_back(
        verify::Put{.key = "fenced/" + queue_, .value = fmt::format("{}-{}-{}", name_, hold_->token, ++written_)});
    verify::Call call{.client = number_, .operation = std::move(fenced), .reply = {}};
    call.invoked = now();
    std::string request = etcd::encode(call.operation, false);
    channel_.call(etcd::path_of(call.operation), std::move(request), seconds(5),
                  [this, writes, call = std::move(call)](const RpcResult& result) mutable {
                    wrote(std::move(call), result);
                    act(writes - 1);
                  });
  }
  void wrote(verify::Call call, const RpcResult& result) {
    call.returned = now();
    call.outcome = outcome_of(result, &call.reply.failure);
    if (call.outcome == verify::CallOutcome::Ok) {
      call.reply = etcd::decode_reply(call.operation, result.message);
      if (std::get<verify::TxnReply>(call.reply.answer).succeeded) {
        history_.fenced_writes[queue_].push_back({.token = hold_->token, .revision = call.reply.revision});
      }
    }
    history_.calls.push_back(std::move(call));
  }
  // Records the hold in the history. With `in_order` the client usually unlocks or resigns; otherwise the client lets
  // its lease expire.
  void end_hold(bool in_order) {
    holding_ = false;
    const Instant until = std::min(now(), holder_.surely_until());
    hold_->until = until;
    if (hold_->token != 0 && hold_->until > hold_->from) history_.holds[queue_].push_back(*hold_);
    hold_.reset();
    if (!in_order || rng_.chance(1, 4)) return give_up();
    busy_ = true;
    leave();
  }

  uint64_t leases_ = 0;
  uint64_t written_ = 0;
  bool busy_ = false;
  bool holding_ = false;
  std::optional<verify::Hold> hold_;
};

class LockClient final : public QueueClient {
 public:
  LockClient(Context context, MachineId machine, int number, History& history, Rng rng)
      : QueueClient(context, machine, fmt::format("lock{}", number), number, fmt::format("lock/{}", number % 2),
                    history, std::move(rng)) {}

 private:
  void enter(int64_t lease) override {
    const Duration patience = rng_.chance(1, 5) ? milliseconds(rng_.between(5, 500)) : seconds(20);
    channel_.call("/v3lockpb.Lock/Lock", etcd::encode_lock(queue_, lease), patience, [this](const RpcResult& result) {
      if (!result.ok()) return give_up();
      const etcd::Held held = etcd::decode_lock(result.message);
      history_.grants.push_back({held.key, held.revision});
      granted(held.key);
    });
    // Some clients do not renew their lease while they wait.
    if (rng_.chance(1, 4)) holder_.abandon();
  }
  void leave() override {
    channel_.call("/v3lockpb.Lock/Unlock", etcd::encode_unlock(key_), seconds(5),
                  [this](const RpcResult& result) { result.ok() ? left() : give_up(); });
  }
};

class Candidate final : public QueueClient {
 public:
  Candidate(Context context, MachineId machine, int number, History& history, Rng rng)
      : QueueClient(context, machine, fmt::format("candidate{}", number), number, "election/e", history,
                    std::move(rng)) {}

  void start() override {
    QueueClient::start();
    observe();
  }

 private:
  void enter(int64_t lease) override {
    channel_.call("/v3electionpb.Election/Campaign",
                  etcd::encode_campaign(queue_, lease, fmt::format("{}-{}", name_, ++campaigns_)), seconds(20),
                  [this](const RpcResult& result) {
                    if (!result.ok()) return give_up();
                    leader_ = etcd::decode_campaign(result.message);
                    granted(leader_.key);
                  });
  }
  void leave() override {
    if (rng_.chance(1, 2)) return resign();
    channel_.call("/v3electionpb.Election/Proclaim",
                  etcd::encode_proclaim(leader_, fmt::format("{}-{}", name_, ++campaigns_)), seconds(5),
                  [this](const RpcResult& result) { result.ok() ? resign() : give_up(); });
  }
  void resign() {
    channel_.call("/v3electionpb.Election/Resign", etcd::encode_resign(leader_), seconds(5),
                  [this](const RpcResult& result) { result.ok() ? left() : give_up(); });
  }
  void observe() {
    const std::string stream = fmt::format("{}/{}", name_, ++observers_);
    const Channel::StreamKey key = channel_.open(
        "/v3electionpb.Election/Observe",
        [this, stream](std::string_view bytes) {
          const verify::KeyVersion seen = etcd::decode_observed(bytes);
          history_.observations[stream].push_back({.create_revision = seen.version.create_revision,
                                                   .mod_revision = seen.version.mod_revision,
                                                   .value = seen.version.value});
        },
        [this](const RpcResult&) { later(milliseconds(50), milliseconds(500), [this] { observe(); }); });
    channel_.send(key, etcd::encode_observe(queue_));
  }

  etcd::Held leader_;
  uint64_t campaigns_ = 0;
  uint64_t observers_ = 0;
};

}  // namespace

std::unique_ptr<Workload> make_lock_client(Context context, MachineId machine, int number, History& history, Rng rng) {
  return std::make_unique<LockClient>(context, machine, number, history, std::move(rng));
}

std::unique_ptr<Workload> make_candidate(Context context, MachineId machine, int number, History& history, Rng rng) {
  return std::make_unique<Candidate>(context, machine, number, history, std::move(rng));
}

}  // namespace witan::sim
