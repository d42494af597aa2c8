// Decides whether a backup belongs to a cluster, so that `witan undo --from` does not write the keys of another
// cluster.
//
// The cluster id alone is not enough. A restore or recovery changes the id, and the backups of the *ancestors*, which
// are the clusters before such a step, are needed most after it. Unrelated clusters with equal settings have equal ids.
// And a copy for tests that was restored from a backup shares the secrets and old keys of its source.
#pragma once

#include <cstdint>
#include "core/store/past.h"
#include "services/undo/messages.h"

namespace witan::undo {

// Runs on a member. The result names keys, so the caller must be root.
Ancestry ancestry_of(const store::Past& past);

// The facts that a client has collected about the running cluster.
struct ClusterFacts {
  uint64_t id = 0;
  Location newest;             // the response to an empty moment
  int64_t time_of_end_ms = 0;  // when the cluster wrote the last revision of the backup; 0: not in its history
};

// True if there is evidence that the backup is neither of the cluster nor of an ancestor. `backup_cluster` is 0 if the
// backup does not name its cluster.
bool is_foreign(const store::Past& backup, uint64_t backup_cluster, const ClusterFacts& cluster);

}  // namespace witan::undo
