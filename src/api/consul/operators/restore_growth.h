// RestoreGrowth: judges the result of a restore by the quotas before anything is changed (core S3, S8).
//
// A restore writes first and deletes last, so the states between its transactions can exceed a quota that its result
// fits. These transactions therefore ignore the quotas, and this class compares the archive with the present keys.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "api/consul/names.h"
#include "api/consul/operators/archive.h"
#include "core/store/types.h"

namespace witan::api::consul {

class RestoreGrowth {
 public:
  // `records` must outlive this object. Later changes of the view have no effect.
  RestoreGrowth(std::span<const ArchiveRecord> records, const View& view, std::vector<store::PrefixQuota> quotas);

  // Does a bounded amount of work, and returns true at the end. Error: Refused, if a prefix would grow beyond a limit.
  Result<bool> step();
  // After the last step: the bytes that the restore adds towards the cluster's memory quota. Negative if it frees some.
  int64_t added_bytes() const { return added_bytes_; }

 private:
  // Counts a key that the restore adds (`sign` 1), or replaces or deletes (-1).
  void count(std::string_view key, size_t value_bytes, int64_t sign);
  void count_record(const ArchiveRecord& record);
  void count_present(const View::Keys::Item& item);
  bool leases_fit(const store::PrefixQuota& quota) const;
  Result<bool> verdict() const;

  std::span<const ArchiveRecord> records_;  // not counted yet
  const View::Keys keys_;
  const std::string kv_root_;
  const std::vector<store::PrefixQuota> quotas_;
  std::vector<store::QuotaGrowth> growth_;  // for each quota
  int64_t added_bytes_ = 0;
  int64_t granted_leases_ = 0;  // for the sessions that only the archive has
  int64_t revoked_leases_ = 0;  // of the sessions that only the cluster has
  ArchiveRecord::Kind kind_ = ArchiveRecord::Kind::Node;
  View::Keys::Cursor present_;  // the keys of kind_ that are not counted yet
};

}  // namespace witan::api::consul
