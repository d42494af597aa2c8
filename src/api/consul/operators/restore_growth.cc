#include "api/consul/operators/restore_growth.h"

#include <utility>

#include <fmt/format.h>

#include "api/consul/operators/restoration.h"
#include "core/store/accounting.h"

namespace witan::api::consul {
namespace {

// A restore leaves the keys of living clients alone.
bool outlasts_restore(ArchiveRecord::Kind kind, const store::Version& version) {
  return kind != ArchiveRecord::Kind::Session && version.lease != store::LeaseId(0);
}

}  // namespace

RestoreGrowth::RestoreGrowth(std::span<const ArchiveRecord> records, const View& view,
                             std::vector<store::PrefixQuota> quotas)
    : records_(records), keys_(view.keys()), kv_root_(view.kv_root()), quotas_(std::move(quotas)),
      growth_(quotas_.size()), present_(keys_.below(prefix_of(kind_))) {}

Result<bool> RestoreGrowth::step() {
  constexpr size_t kKeysAtOnce = 128;  // each key is compared with up to 1,024 prefixes
  for (size_t done = 0; done < kKeysAtOnce; ++done) {
    if (!records_.empty()) {
      count_record(records_.front());
      records_ = records_.subspan(1);
    } else if (present_.size() > 0) {
      count_present(present_.take());
    } else if (kind_ == ArchiveRecord::kLastKind) {
      return verdict();
    } else {
      kind_ = static_cast<ArchiveRecord::Kind>(static_cast<int>(kind_) + 1);
      present_ = keys_.below(prefix_of(kind_, kv_root_));
    }
  }
  return false;
}

void RestoreGrowth::count(std::string_view key, size_t value_bytes, int64_t sign) {
  constexpr int64_t kEmptyRow = store::kKeyBytes + store::kVersionBytes + 2 * store::kBlobBytes;
  added_bytes_ += sign * (kEmptyRow + static_cast<int64_t>(key.size() + value_bytes));
  for (size_t i = 0; i < quotas_.size(); ++i) quotas_[i].count_key(key, value_bytes, sign, growth_[i]);
}

void RestoreGrowth::count_record(const ArchiveRecord& record) {
  if (record.kind > ArchiveRecord::kLastKind) return;
  const std::string key = below(prefix_of(record.kind, kv_root_), record.key);
  const auto present = keys_.find(key);
  if (present != keys_.end() && outlasts_restore(record.kind, *present->second)) return;
  if (record.kind == ArchiveRecord::Kind::Session && present == keys_.end()) {
    if (lease_time_of(*discovery::decode_session({key}, record.value)) > Duration::zero()) ++granted_leases_;
  } else if (present != keys_.end() && present->second->lease != store::LeaseId(0)) {
    --revoked_leases_;  // this session stays, and count_present() counts all sessions
  }
  count(key, record.value.size(), 1);
  if (!record.attributes.empty()) count(below(kAttributes, key), record.attributes.size(), 1);
}

void RestoreGrowth::count_present(const View::Keys::Item& item) {
  if (outlasts_restore(kind_, *item.second)) return;
  if (item.second->lease != store::LeaseId(0)) ++revoked_leases_;
  count(item.first, item.second->value.size(), -1);
  const auto attributes = keys_.find(below(kAttributes, item.first));
  if (attributes != keys_.end()) count(attributes->first, attributes->second->value.size(), -1);
}

// A grant cannot ignore a quota. So the new leases must also fit into the reserve while the old leases still exist.
bool RestoreGrowth::leases_fit(const store::PrefixQuota& quota) const {
  if (!store::counts_leases(quota, static_cast<size_t>(store::LeaseKind::Consul))) return true;
  const auto fit = [&](int64_t leases, store::QuotaRoom room) {
    return quota.exceeded_by({.present = leases * store::kLeaseCharge}, room) == store::QuotaResource::None;
  };
  return fit(granted_leases_ - revoked_leases_, store::QuotaRoom::Repair) &&
         fit(granted_leases_, store::QuotaRoom::Reserve);
}

Result<bool> RestoreGrowth::verdict() const {
  for (size_t i = 0; i < quotas_.size(); ++i) {
    const store::QuotaResource full = leases_fit(quotas_[i])
                                          ? quotas_[i].exceeded_by(growth_[i], store::QuotaRoom::Repair)
                                          : store::QuotaResource::Memory;
    if (full == store::QuotaResource::None) continue;
    return fail(Code::Refused,
                fmt::format("the snapshot exceeds the quota of a prefix; raise it with `witan quota set` ({})",
                            quotas_[i].describe_full(full)));
  }
  return true;
}

}  // namespace witan::api::consul
