// The first level of a log: the feature level of the entries before its first mark (core C5b). The releases a93e439
// (level 2) and 2e35ca0 (level 4) wrote no marks and apply some entries differently, so the level of their logs is
// derived from the contents of the data directory. docs/internals/formats/command.md lists the evidence.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <span>

#include "core/node/state/replay_check.h"
#include "core/raft/types.h"
#include "core/store/store.h"
#include "core/wal/snapshot_files.h"

namespace witan::node {

struct StoredLog {
  wal::SnapshotFiles& snapshots;
  std::span<const raft::Entry> entries;  // all entries after the newest snapshot
  std::optional<AppliedState> applied;
  uint32_t written_at = 0;  // the level that the operator names, used only without evidence; 0: none
};

// Sets the first level of `store`, which is the state of the newest snapshot, or empty if there is no snapshot. Takes
// level 2 if both levels give the same state, because every release can follow that level. Blocks, and may replay the
// entries twice; `store` is then loaded again, so that only one state is in memory. Writes nothing.
// Errors: Refused (the levels give different states, and nothing shows the right one), Corrupt, Io.
Result<> settle_first_level(std::unique_ptr<store::Store>& store, const StoredLog& log);

// The level of the first mark among `entries`.
std::optional<uint32_t> first_mark(std::span<const raft::Entry> entries);

// Whether `store` has `level`, or one of the `entries` after it raises the state to that level.
bool reaches_level(const store::Store& store, std::span<const raft::Entry> entries, uint32_t level);

}  // namespace witan::node
