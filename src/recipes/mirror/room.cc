#include "recipes/mirror/room.h"

#include <algorithm>
#include <map>
#include <utility>

#include <fmt/format.h>

#include "foundation/base/coding.h"

namespace witan::mirror {
namespace {

// Returns the numbers of a message by their fields.
std::map<uint32_t, int64_t> numbers_of(std::string_view message) {
  std::map<uint32_t, int64_t> numbers;
  for (FieldReader fields(message); fields.next();) {
    if (fields.type() == WireType::Varint) numbers[fields.field()] = fields.sint();
  }
  return numbers;
}

}  // namespace

// Both calls are optional, because etcd lacks the second one, and may allow the first one only to root.
void Room::read(client::Api& destination, Function<void(Room)> done) {
  using Effect = client::Api::Effect;
  auto on_status = [&destination, done = std::move(done)](const Result<std::string>& status) mutable {
    Room room;
    if (status) room.add_cluster_quota(*status);
    auto on_list = [room = std::move(room), done = std::move(done)](const Result<std::string>& list) mutable {
      if (list) room.add_prefix_quotas(*list);
      done(std::move(room));
    };
    destination.call("/witan.Quotas/List", {}, Effect::Reads, kRequestTimeout, std::move(on_list));
  };
  destination.call("/etcdserverpb.Maintenance/Status", {}, Effect::Reads, kRequestTimeout, std::move(on_status));
}

void Room::add_cluster_quota(std::string_view status) {
  enum Field : uint8_t { kSizeInUse = 9, kSizeQuota = 12 };  // rpc.proto
  std::map<uint32_t, int64_t> numbers = numbers_of(status);
  if (numbers[kSizeQuota] > 0) quotas_.push_back({.free = numbers[kSizeQuota] - numbers[kSizeInUse]});
}

void Room::add_prefix_quotas(std::string_view list) {
  for (FieldReader fields(list); fields.next();) {
    if (fields.field() == 1) add_prefix_quota(fields.bytes());
  }
}

// A negative limit is none.
void Room::add_prefix_quota(std::string_view quota) {
  enum Field : uint8_t {
    kPrefix = 1,
    kMaxBytes,
    kMaxKeys,
    kBytes,
    kKeys,
    kLimitsMemory,
    kMaxMemory,
    kMemory
  };  // quota.proto
  std::string prefix;
  for (FieldReader fields(quota); fields.next();) {
    if (fields.field() == kPrefix) prefix = fields.bytes();
  }
  std::map<uint32_t, int64_t> numbers = numbers_of(quota);
  if (numbers[kMaxBytes] >= 0) quotas_.push_back({.prefix = prefix, .free = numbers[kMaxBytes] - numbers[kBytes]});
  if (numbers[kMaxKeys] >= 0) {
    quotas_.push_back({.prefix = prefix, .counts_keys = true, .free = numbers[kMaxKeys] - numbers[kKeys]});
  }
  if (numbers[kLimitsMemory] != 0)
    quotas_.push_back({.prefix = prefix, .free = numbers[kMaxMemory] - numbers[kMemory]});
}

void Room::add(const Difference& difference) {
  const Change& repair = difference.repair;
  const int64_t keys = (repair.value ? 1 : 0) - (difference.kind == Difference::Kind::Missing ? 0 : 1);
  const int64_t bytes = keys * std::ssize(repair.key) + (repair.value ? std::ssize(*repair.value) : 0) -
                        static_cast<int64_t>(difference.replaced_bytes);
  for (Quota& quota : quotas_) {
    if (quota.prefix && !repair.key.starts_with(*quota.prefix)) continue;
    quota.growth += quota.counts_keys ? keys : bytes;
    quota.peak = std::max(quota.peak, quota.growth);
  }
}

Result<> Room::check() const {
  for (const Quota& quota : quotas_) {
    const int64_t free = std::max<int64_t>(quota.free, 0);
    if (quota.peak <= free) continue;
    return fail(Code::Exhausted,
                fmt::format("the destination: the copy needs {} more {}, but the quota of {} has room for {}; raise "
                            "the quota, or delete keys there; nothing was changed",
                            quota.peak, quota.counts_keys ? "keys" : "bytes",
                            quota.prefix ? quoted_key(*quota.prefix) : "the cluster", free));
  }
  return {};
}

}  // namespace witan::mirror
