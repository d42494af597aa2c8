// Recovery of a cluster that has lost its majority for good: reads the state of one member, and makes this member the
// only member of a new cluster.
#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include "core/node/data_directory.h"
#include "core/node/identity.h"
#include "core/raft/types.h"
#include "core/store/store.h"
#include "foundation/base/result.h"

namespace witan::node {

struct Survivor {
  std::unique_ptr<env::DirectoryLock> lock;
  Identity identity;
  std::string warning;                // about a mark of the directory (standing.h); empty: none
  raft::HardState hard_state;         // `commit` may be lower than what the cluster has committed
  raft::Term last_term;               // of the last entry
  raft::Index last_index;             // of the last entry
  raft::Configuration configuration;  // the newest one in the log
  // The state after all entries of the log. The last entries may not have been committed, but all committed entries
  // that reached this member are included.
  std::unique_ptr<store::Store> store;
  uint64_t unconfirmed = 0;  // commands in `store` that the files do not show as committed
};

// Reads the directory of a stopped member without changing it. The result holds the directory's lock. Blocks until the
// state is read. Errors: NotFound (not a member's directory), Exists (a process uses it), Corrupt, Io,
// Refused (see settle_first_level(), also for `written_at`).
Result<Survivor> read_survivor(const std::string& data_dir, const DiskContext& context, uint32_t written_at = 0);

enum class MemberProcess : uint8_t { Running, Stopped };

struct StateCopy {
  std::unique_ptr<store::Store> store;
  uint64_t cluster_id = 0;
  bool has_other_voters = false;  // which may have committed entries that this member lacks
  uint64_t unconfirmed = 0;       // these two: as in Survivor
  std::string warning{};
};

// Reads the state of a member without its lock. The commit index on disk lags behind the acknowledged writes, so the
// copy has the whole log of a stopped member, and of the only voter. Of any other member it has the applied entries,
// of which the last 100 ms may be missing.
// Errors: as above. NotFound and Corrupt can also mean that a running member has changed a file meanwhile.
Result<StateCopy> copy_state(const std::string& data_dir, const DiskContext& context, MemberProcess process);

// Makes the member the only voter of a new cluster with a new id, on the state that was read. The other members are
// recorded as removed, all marks of the directory end, and both clusters refuse connections of each other. After an
// error the directory is unchanged. After a crash during the call, a start refuses the directory, and repeating the
// call completes the recovery. `revision_bump`, `plan`: see Store::begin_cluster(). Errors: Refused (the member was
// removed), Invalid (the bump), Io.
Result<Identity> create_cluster_from_survivor(const std::string& data_dir, const DiskContext& context,
                                              Survivor survivor, int64_t revision_bump,
                                              const store::RestorePlan& plan = {});

}  // namespace witan::node
