#include "core/store/quota_limits.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include <fmt/format.h>

#include "core/store/accounting.h"
#include "foundation/base/check.h"
#include "foundation/base/printable.h"

namespace witan::store {
namespace {

// The reserve is half of a limit, because the result of a task adds one key to two, and this much for the workers.
constexpr int64_t kLeastReserveBytes = int64_t{64} << 10;
constexpr int64_t kLeastReserveKeys = 64;
// No usage reaches this number, and its small multiples do not overflow.
constexpr int64_t kAmpleLimit = int64_t{1} << 59;

// The highest usage of the present state that a command may cause.
int64_t present_ceiling(int64_t limit, int64_t excess, QuotaRoom room, int64_t least_reserve) {
  if (limit < 0 || limit > kAmpleLimit) return kAmpleLimit;
  if (room == QuotaRoom::Limit) return limit;
  const int64_t base = limit + std::min(excess, kAmpleLimit);
  return room == QuotaRoom::Repair ? base : base + base / 2 + least_reserve;
}

// The highest memory, with history, that a command may cause. History that fills the limit must not prevent a rollback
// from writing a whole state again, so the reserve has twice the limit. An undo must also work after the reserve is
// used up, so a repair has three times the limit.
int64_t total_ceiling(const PrefixQuota& quota, QuotaRoom room) {
  if (room == QuotaRoom::Limit) return present_ceiling(quota.max_memory, 0, room, 0);
  const int64_t base = present_ceiling(quota.max_memory, quota.excess.memory, QuotaRoom::Repair, 0);
  return (room == QuotaRoom::Reserve ? 2 : 3) * base + kLeastReserveBytes;
}

}  // namespace

std::string_view charged_name(std::string_view key) {
  if (!key.starts_with(kRegistryPrefix)) return key;
  for (const std::string_view companion : kCompanionPrefixes) {
    if (key.starts_with(companion)) return key.substr(companion.size());
  }
  constexpr std::string_view kOfMembers[] = {"/witan/settings", "/witan/primary",    "/witan/restore",
                                             "/witan/ca-root",  "/witan/mesh/roots", "/witan/mesh/signer"};
  const bool is_free = key.starts_with("/witan/checkers/") || std::ranges::count(kOfMembers, key) > 0;
  return is_free ? std::string_view() : key;
}

void PrefixQuota::Excess::raise_to(const Excess& other) {
  bytes = std::max(bytes, other.bytes);
  keys = std::max(keys, other.keys);
  memory = std::max(memory, other.memory);
}

bool PrefixQuota::counts_size_of(std::string_view key) const {
  return key.starts_with(prefix) && !key.starts_with(kRegistryPrefix);
}

bool PrefixQuota::counts_memory_of(std::string_view key) const {
  if (max_memory < 0) return false;
  const std::string_view name = charged_name(key);
  return name.starts_with(prefix) && name.starts_with(kRegistryPrefix) == prefix.starts_with(kRegistryPrefix);
}

void PrefixQuota::count_key(std::string_view key, size_t value_bytes, int64_t sign, QuotaGrowth& growth) const {
  if (counts_memory_of(key)) growth.present += sign * charge_of_key(key, value_bytes);
  if (!counts_size_of(key)) return;
  growth.bytes += sign * static_cast<int64_t>(key.size() + value_bytes);
  growth.keys += sign;
}

QuotaResource PrefixQuota::exceeded_by(const QuotaGrowth& growth, QuotaRoom room) const {
  const auto exceeds = [](int64_t used, int64_t more, int64_t ceiling) { return more > 0 && used + more > ceiling; };
  Excess above = excess;
  if (room == QuotaRoom::Repair) above.raise_to(before_undo);
  if (exceeds(bytes, growth.bytes, present_ceiling(max_bytes, above.bytes, room, kLeastReserveBytes))) {
    return QuotaResource::Bytes;
  }
  if (exceeds(keys, growth.keys, present_ceiling(max_keys, above.keys, room, kLeastReserveKeys))) {
    return QuotaResource::Keys;
  }
  const bool lacks_memory =
      exceeds(memory - history, growth.present, present_ceiling(max_memory, above.memory, room, kLeastReserveBytes)) ||
      exceeds(memory, growth.written, total_ceiling(*this, room));
  return lacks_memory ? QuotaResource::Memory : QuotaResource::None;
}

std::string PrefixQuota::describe_full(QuotaResource resource) const {
  CHECK(resource != QuotaResource::None);
  if (resource == QuotaResource::Keys) return fmt::format("{} may have {} keys", printable(prefix), max_keys);
  if (resource == QuotaResource::Bytes) return fmt::format("{} may have {} bytes", printable(prefix), max_bytes);
  return fmt::format(
      "{} may use {} bytes of memory and uses {}, of which {} are history; deleted and replaced data "
      "counts until the history is compacted, so wait or raise --memory",
      printable(prefix), max_memory, memory, history);
}

}  // namespace witan::store
