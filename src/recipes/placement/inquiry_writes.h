// Brings the inquiries of a partition in line with the questions of its comparison. No I/O.
//
// Before a promotion, the controller can compare the versions of the replicas' data (comparison.h). An *inquiry* is the
// key with the question to one participant, which writes its answer into the same key.
#pragma once

#include "client/connection/batcher.h"
#include "recipes/placement/comparison.h"
#include "recipes/placement/keys.h"
#include "recipes/placement/partition.h"

namespace witan::placement {

// Adds the missing and outdated inquiries to `write`, and deletes the needless ones. Adds at most kMaxReplicas changes,
// so that a step fits into a transaction; the next step continues.
void add_inquiry_writes(client::Write& write, const Keys& keys, PartitionId number, const Partition& partition,
                        const Comparison& comparison);

}  // namespace witan::placement
