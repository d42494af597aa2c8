// GreedyClient: sends bursts of expensive writes and of large requests, under a quota of its prefix. The checkers of
// the other clients show that those are still served.
#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>

#include <fmt/format.h>

#include "client/connection/error_kind.h"
#include "client/connection/messages.h"
#include "foundation/proto/etcd/quota.pb.h"
#include "foundation/proto/etcd/rpc.pb.h"
#include "simulation/sim/workload.h"

namespace witan::sim {

namespace {

constexpr int64_t kGreedyQuotaKeys = 6;
constexpr size_t kCallsOfBurst = 24;
// Operations in the branch that never runs. They cost a turn, so that a burst exceeds the window with few bytes.
constexpr int kIdleOperations = 100;
constexpr Duration kGreedyTimeout = seconds(10);

class GreedyClient final : public Workload {
 public:
  GreedyClient(Context context, MachineId machine, int number, History& history, Rng rng)
      : Workload(context, machine, fmt::format("greedy {}", number), history, rng),
        prefix_(fmt::format("{}greedy-{}/", kFillerPrefix, number)) {}

  void start() override { set_quota(); }
  std::string unfinished(const verify::Truth& /*truth*/) const override {
    if (most_keys_ > kGreedyQuotaKeys) return fmt::format("{}: its quota has allowed {} keys", name_, most_keys_);
    return outstanding_ == 0 ? "" : name_ + ": its calls";
  }

 private:
  // Repeats the call until a member confirms it, and then starts the bursts.
  void set_quota() {
    if (stopping_) return;
    witanpb::Quota quota;
    quota.set_prefix(prefix_);
    quota.set_max_bytes(-1);
    quota.set_max_keys(kGreedyQuotaKeys);
    channel_.call("/witan.Quotas/Set", quota.SerializeAsString(), kGreedyTimeout, [this](const RpcResult& result) {
      if (result.ok()) return send_burst();
      channel_.reconnect();
      later(milliseconds(100), seconds(1), [this] { set_quota(); });
    });
  }

  // Puts or deletes a key, and counts the keys of the prefix.
  etcdserverpb::TxnRequest draw_write() {
    etcdserverpb::TxnRequest txn;
    const std::string key = fmt::format("{}{}", prefix_, rng_.below(3 * kGreedyQuotaKeys));
    if (rng_.chance(1, 4)) {
      txn.add_success()->mutable_request_delete_range()->set_key(key);
    } else {
      txn.add_success()->mutable_request_put()->set_key(key);
    }
    etcdserverpb::RangeRequest& all = *txn.add_success()->mutable_request_range();
    all.set_key(prefix_);
    all.set_range_end(client::prefix_end(prefix_));
    for (int i = 0; i < kIdleOperations; ++i) txn.add_failure()->mutable_request_range()->set_key("x");
    return txn;
  }

  // A third of the calls are reads of a very long key, which need a reservation and no log.
  void send_burst() {
    if (stopping_) return;
    etcdserverpb::TxnRequest large;
    large.add_success()->mutable_request_range()->set_key(std::string(150'000, 'x'));
    for (outstanding_ = 0; outstanding_ < kCallsOfBurst; ++outstanding_) {
      const std::string request = (rng_.chance(1, 3) ? large : draw_write()).SerializeAsString();
      channel_.call("/etcdserverpb.KV/Txn", request, kGreedyTimeout,
                    [this](const RpcResult& result) { on_answer(result); });
    }
  }

  // The next burst goes to any member.
  void on_answer(const RpcResult& result) {
    etcdserverpb::TxnResponse response;
    const bool has_count = result.ok() && response.ParseFromString(result.message) && response.responses_size() == 2;
    if (has_count) most_keys_ = std::max(most_keys_, response.responses(1).response_range().count());
    if (client::is_prefix_quota(client::error_kind(result.error))) ++history_.full_prefixes;
    --outstanding_;
    if (outstanding_ > 0) return;
    later(milliseconds(100), seconds(6), [this] {
      channel_.reconnect();
      send_burst();
    });
  }

  const std::string prefix_;
  size_t outstanding_ = 0;
  int64_t most_keys_ = 0;
};

}  // namespace

std::unique_ptr<Workload> make_greedy_client(Context context, MachineId machine, int number, History& history,
                                             Rng rng) {
  return std::make_unique<GreedyClient>(context, machine, number, history, rng);
}

}  // namespace witan::sim
