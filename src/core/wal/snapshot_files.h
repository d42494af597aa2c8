// SnapshotFiles: the directory with the snapshot files of a member (core D3, S4).
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "core/raft/types.h"
#include "core/wal/snapshot_reader.h"
#include "core/wal/snapshot_writer.h"
#include "foundation/base/log.h"
#include "foundation/base/result.h"
#include "foundation/env/disk.h"

namespace witan::wal {

struct SnapshotInfo {
  raft::SnapshotMeta meta;
  uint64_t bytes = 0;  // of the file
};

// Calls block; one thread at a time. The returned writers, receivers and readers may be used on another thread; `disk`
// must outlive them.
class SnapshotFiles {
 public:
  // Creates the directory if it is missing, and deletes files that were not finished. `disk` must outlive the object.
  static Result<std::unique_ptr<SnapshotFiles>> open(env::Disk& disk, const std::string& directory, Logger logger);

  // Returns the snapshot with the highest index, nothing if there is none. Only the header and the footer of its file
  // are checked. If they are damaged, the result is an error (Corrupt) and not an older snapshot, because the log
  // before the damaged one may be deleted.
  Result<std::optional<SnapshotInfo>> newest();
  // Reads the state. Errors: NotFound (no snapshot of that index), Corrupt, Invalid, Io.
  Result<std::unique_ptr<SnapshotReader>> read(raft::Index index);
  // Reads the file itself, to send it to another member.
  Result<std::unique_ptr<SnapshotChunks>> chunks(raft::Index index);

  // Begins a snapshot of the state at meta.index.
  Result<std::unique_ptr<SnapshotWriter>> write(const raft::SnapshotMeta& meta);
  // Begins to receive another member's snapshot file of `size` bytes.
  Result<std::unique_ptr<SnapshotReceiver>> receive(const raft::SnapshotMeta& meta, uint64_t size);

  // Deletes the snapshots of lower indices. Chunks that were opened before can still read them.
  Result<> remove_before(raft::Index index);

 private:
  struct Name {
    raft::Index index;
    raft::Term term;
    std::string text;
  };

  SnapshotFiles(env::Disk& disk, std::string directory, Logger logger)
      : disk_(disk), directory_(std::move(directory)), logger_(std::move(logger)) {}
  Result<> clean();
  Result<std::vector<Name>> list();  // by index, then term
  Result<std::unique_ptr<UnfinishedFile>> unfinished();

  env::Disk& disk_;
  const std::string directory_;
  Logger logger_;
  uint64_t last_temporary_ = 0;
};

}  // namespace witan::wal
