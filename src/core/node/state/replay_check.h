// ReplayCheck: notices a replay of the log that does not give the state which this member had before its restart (core
// C5c). The file `applied` in the data directory holds the digest after a recent entry (formats/applied.md).
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "core/raft/types.h"
#include "core/store/store.h"
#include "foundation/base/lasting_warning.h"
#include "foundation/base/log.h"
#include "foundation/env/disk.h"
#include "foundation/env/loop.h"

namespace witan::node {

// The content of the file.
struct AppliedState {
  uint64_t cluster_id = 0;
  raft::Index index;
  raft::Term term;  // of the entry at `index`
  store::Digest digest;
  uint32_t first_level = 0;  // Store::first_level()
  friend bool operator==(const AppliedState&, const AppliedState&) = default;
};

// Returns nullopt if the file is missing, is torn or belongs to another cluster. Blocks.
std::optional<AppliedState> read_applied_state(env::Disk& disk, const std::string& data_dir, uint64_t cluster_id);
// Does not sync, because the log alone makes a write durable. Blocks. Error: Io.
Result<> write_applied_state(env::Disk& disk, const std::string& data_dir, const AppliedState& state);
// Succeeds if there is no file. Blocks. Error: Io.
Result<> remove_applied_state(env::Disk& disk, const std::string& data_dir);

// Compares the digest of a replay up to before.index with the recorded digest. Error: Corrupt, with advice.
Result<> compare_replay(const AppliedState& before, const store::Digest& digest, const std::string& data_dir);

// Runs on the state's loop.
class ReplayCheck {
 public:
  // `disk` is used on `worker` only, which posts its results to the state's loop.
  ReplayCheck(env::Disk& disk, env::Worker& worker, std::string data_dir, uint64_t cluster_id, Logger logger);

  // Sets the state that the replay must reach. Requires that the log contains its entry.
  void expect(const AppliedState& before) { expected_ = before; }
  // True until the expected state was reached. No snapshot may replace the log meanwhile.
  bool pending() const { return expected_.has_value(); }
  // Called after every applied entry, and after the state was replaced. Error: Corrupt; the member must stop.
  Result<> applied(raft::Index index, const store::Digest& digest);

  // Writes the file in the background, unless the check is pending, a write is in progress, or nothing has changed.
  // `term` is that of the last applied entry.
  void record(const store::Store& store, raft::Term term);
  // Like record(), but also behind a write in progress. Calls `done` afterwards.
  void record_last(const store::Store& store, raft::Term term, Task done);

 private:
  void write(const store::Store& store, raft::Term term);

  env::Disk& disk_;
  env::Worker& worker_;
  const std::string data_dir_;
  const uint64_t cluster_id_;
  Logger logger_;
  std::optional<AppliedState> expected_;
  AppliedState recorded_;
  bool writing_ = false;
  LastingWarning failure_{logger_, "replay_unchecked"};
};

}  // namespace witan::node
