// Lineage: how a cluster began, and which clusters it replaces (core M20, M21). Each member stores the lineage in its
// identity and reports it, and a joining member copies it from a report.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "foundation/base/result.h"
#include "foundation/base/time.h"

namespace witan::node::founding {

struct Lineage {
  // The `source` of a cluster that an earlier release has restored, and that therefore may come from any source.
  static constexpr uint64_t kUnknownSource = 1;

  bool may_come_from(uint64_t wanted) const { return source == wanted || source == kUnknownSource; }

  WallTime begun{};  // the founding, restore or recovery; 0: not recorded, because an earlier release made the cluster
  // The last restore in the cluster's past; 0: none. restored <= begun. A backup may not name its cluster, or may
  // be older than the cluster that was lost. So a restore also replaces all clusters that began before this time.
  WallTime restored{};
  uint64_t source = 0;                     // a hash of --restore-from and its moment at that restore
  std::vector<uint64_t> recovered_from{};  // the cluster of the backup, then those that recoveries have replaced

  friend bool operator==(const Lineage&, const Lineage&) = default;
};

// Completes a stored lineage by what the member's state shows: only a restore or a recovery skips revisions.
Lineage complete_lineage(Lineage stored, bool has_skipped_revisions);
// The lineage of the cluster that a recovery makes from the cluster `former_id`.
Lineage lineage_after_recovery(Lineage former, uint64_t former_id, WallTime now);

// As JSON. Error: Invalid.
std::string encode_lineage(const Lineage& lineage);
Result<Lineage> decode_lineage(std::string_view json);

}  // namespace witan::node::founding
