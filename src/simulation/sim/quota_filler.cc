// QuotaFiller: a neighbour of the programs that uses up the memory quota of the cluster. It writes keys until a write
// is refused, keeps the keys for a while, deletes them, and begins again, until the faults of the world end.
#include <algorithm>
#include <memory>
#include <string>

#include <fmt/format.h>

#include "client/connection/error_kind.h"
#include "client/connection/messages.h"
#include "simulation/sim/workload.h"

namespace witan::sim {
namespace {

constexpr int64_t kFillerKeysPerQuota = 16;
constexpr Duration kFillerTimeout = seconds(3);
// Longer than the leases of most programs, so that some programs need a new lease while the quota is full.
constexpr Duration kLongestFullQuota = seconds(8);

class QuotaFiller final : public Workload {
 public:
  QuotaFiller(Context context, MachineId machine, History& history, Rng rng)
      : Workload(context, machine, "quota filler", history, rng) {}

  void start() override {
    end_of_faults_ = now() + context_.plan.fault_period;
    fill_later();
  }
  std::string unfinished(const verify::Truth& /*truth*/) const override {
    return keys_ == 0 ? "" : name_ + ": the deletion of its keys";
  }

 private:
  // Leaves the quota to the programs for a while.
  void fill_later() {
    later(milliseconds(100), seconds(15), [this] {
      if (now() < end_of_faults_) add_key();
    });
  }

  // Writes one more key, and chooses the next step by the answer.
  void add_key() {
    ++keys_;
    const client::PutRequest request{
        .key = fmt::format("{}{}", kFillerPrefix, keys_),
        .value = std::string(context_.plan.settings.memory_quota / kFillerKeysPerQuota, 'x')};
    channel_.call("/etcdserverpb.KV/Put", client::encode(request), kFillerTimeout, [this](const RpcResult& result) {
      if (now() >= end_of_faults_) return delete_keys();
      if (client::is_quota(client::error_kind(result.error))) return keep_keys();
      if (!result.ok()) channel_.reconnect();
      later(milliseconds(10), milliseconds(100), [this] { add_key(); });
    });
  }

  // Keeps the quota full, but not beyond the end of the faults.
  void keep_keys() {
    ++history_.full_quotas;
    later(Duration::zero(), std::min(kLongestFullQuota, end_of_faults_ - now()), [this] { delete_keys(); });
  }

  // Repeats the deletion until a member confirms it.
  void delete_keys() {
    const std::string prefix(kFillerPrefix);
    const client::DeleteRangeRequest request{.key = prefix, .range_end = client::prefix_end(prefix)};
    channel_.call("/etcdserverpb.KV/DeleteRange", client::encode(request), kFillerTimeout,
                  [this](const RpcResult& result) {
                    if (result.ok()) {
                      keys_ = 0;
                      return fill_later();
                    }
                    channel_.reconnect();
                    later(milliseconds(50), milliseconds(300), [this] { delete_keys(); });
                  });
  }

  Instant end_of_faults_;
  int keys_ = 0;  // sent since the last confirmed deletion
};

}  // namespace

std::unique_ptr<Workload> make_quota_filler(Context context, MachineId machine, int /*number*/, History& history,
                                            Rng rng) {
  return std::make_unique<QuotaFiller>(context, machine, history, rng);
}

}  // namespace witan::sim
