// StateCounters: counters of a state machine since its start, for its metrics.
#pragma once

#include <cstdint>

#include "core/store/types.h"
#include "foundation/base/time.h"
#include "foundation/env/metrics.h"

namespace witan::node {

struct StateCounters {
  uint64_t leader_changes = 0;
  uint64_t slow_applies = 0;
  env::DurationHistogram apply_times;
  uint64_t puts = 0;
  uint64_t deletes = 0;
  env::HotList written;  // by prefix
  uint64_t txns = 0;
  uint64_t reads = 0;
  uint64_t leases_granted = 0;
  uint64_t leases_revoked = 0;
  uint64_t leases_expired = 0;

  // Counts a run of applied entries that took this time.
  void add_apply(Duration took);
  void add_changes(const store::ChangeBatch& batch, Instant now);
};

}  // namespace witan::node
