// State: the tables and counters of a store. Internal to this module.
#pragma once

#include <cstdint>
#include <vector>

#include "core/store/access_table.h"
#include "core/store/alarm_table.h"
#include "core/store/digest.h"
#include "core/store/directory.h"
#include "core/store/feature_level.h"
#include "core/store/former_acls.h"
#include "core/store/hidden_table.h"
#include "core/store/history.h"
#include "core/store/index.h"
#include "core/store/lease_table.h"
#include "core/store/pins.h"
#include "core/store/prefix_quotas.h"
#include "core/store/quota.h"
#include "core/store/range_count.h"
#include "core/store/store.h"
#include "core/store/znode_history.h"
#include "core/store/znode_table.h"
#include "core/store/znodes.h"

namespace witan::store {

struct State {
  explicit State(const Settings& s) : settings(s) {}
  State(const State&) = delete;
  State& operator=(const State&) = delete;

  // Replicated: equal on all members at the same applied index.
  Settings settings;
  uint32_t first_level = kFeatureOfConsul;  // of the entries before the first mark
  uint32_t marked_level = 0;                // the highest mark; 0: none yet
  uint64_t applied_index = 0;
  Revision revision{1};
  Revision compacted{-1};  // logical; not in the digest (core S7)
  WallTime largest_stamp;
  BackupRecord backups;
  RestoreRecord restore;
  DigestSum digest;  // of the tables below; Store::digest() adds the fields above
  Index index;
  History history;
  ZnodeHistory znode_history;
  Revision znode_history_since{1};  // the revision at which the level reached kFeatureOfRecovery
  Directories directories{index, digest};
  HiddenTable hidden{digest};
  ZnodeTable znode_rows{digest};
  Quotas quotas;  // derived from the tables
  PrefixQuotas prefix_quotas{*this, digest};
  LeaseTable leases{digest};
  AlarmTable alarms{digest};
  AccessTable access{digest};
  FormerAcls former_acls{digest};
  int64_t data_bytes = 0;  // sum of bytes_of_row() over the live keys

  // Local to this member.
  struct Trimming {
    Revision target;    // versions that no read at `target` or later can see are being removed; 0: idle
    Revision at;        // the revision of the history whose keys are being trimmed
    size_t change = 0;  // position of the next change in its batch
  };
  Revision trimmed{-1};  // physical compaction is complete up to this revision
  Trimming trimming;
  Pins pins;
  mutable KnownCounts known_counts;  // reads add to it

  uint32_t level() const { return marked_level != 0 ? marked_level : first_level; }
  Znodes znodes() const { return Znodes(index, directories, hidden, znode_rows); }

  // Reason::None if `at` can be read. 0 and negative numbers mean the present.
  Failure readable(Revision at) const {
    if (at > revision) return {.reason = Reason::RevisionInFuture};
    if (at > Revision(0) && at < compacted) return {.reason = Reason::RevisionCompacted, .compacted = compacted};
    return {};
  }
};

}  // namespace witan::store
