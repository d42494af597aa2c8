// VersionAnswers: answers the controller's inquiries to one registration of a participant (rule P12).
//
// An *inquiry* is a key with which the controller asks for the version of a partition's data, so that it can promote
// the replica with the newest data. The answer is written into the same key.
// The numbered rules are in docs/internals/guarantees/placement.md.
#pragma once

#include <cstddef>
#include <map>
#include <set>

#include "client/connection/api.h"
#include "client/connection/batcher.h"
#include "client/connection/cache.h"
#include "foundation/base/function.h"
#include "foundation/base/guard.h"
#include "foundation/env/timer.h"
#include "recipes/placement/keys.h"
#include "recipes/placement/records.h"

namespace witan::placement {

// Asks the program for the version of a partition's data. Calls `done` at most once, later, on the loop.
using VersionReader = Function<void(PartitionId, Function<void(Result<Version>)> done)>;

// A read that fails or takes long is answered with an error, so that the other holders need not wait. The version
// replaces the error as soon as a read succeeds. All calls and callbacks run on the loop of the Api.
class VersionAnswers {
 public:
  struct Registration {
    Incarnation incarnation;
    LeaseId lease = 0;
    Function<bool(PartitionId)> is_active;  // for Inquiry::active; includes the replicas of earlier registrations
  };
  // `api`, `keys` and `reader` must outlive this object. Ignores the inquiries for partitions from `partitions` on.
  VersionAnswers(client::Api& api, const Keys& keys, Registration self, int64_t partitions, VersionReader& reader);

 private:
  // An inquiry without a version.
  struct Open {
    Inquiry stored;
    Revision modified = 0;
  };

  void on_change(const client::TableChange& change);
  // Starts the reads of due_, as far as the limits allow.
  void start_reads();
  // `begun` has `after` and `active` as they were at the start of the read.
  void on_read(PartitionId partition, const Inquiry& begun, const Result<Version>& version);
  void answer(PartitionId partition, const Result<Version>& version, bool was_active = false);
  // Runs while inquiries are open: finds the overdue reads, and repeats the reads and writes that have failed.
  void review();

  client::Api& api_;
  const Keys& keys_;
  const Incarnation self_;
  const LeaseId lease_;
  const int64_t partitions_;
  VersionReader& reader_;
  Function<bool(PartitionId)> is_active_;
  std::map<PartitionId, Open> open_;
  std::set<PartitionId> due_;                 // need a read
  std::map<PartitionId, Instant> deadlines_;  // of the running reads that are not overdue
  std::set<PartitionId> overdue_;             // the other running reads
  bool is_review_due_ = false;
  client::Batcher batcher_;
  env::Timer review_;
  client::Cache inquiries_;
  Guard guard_;
};

}  // namespace witan::placement
