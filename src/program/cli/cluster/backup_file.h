// Reads a backup: the stream of Maintenance.Snapshot in a file (docs/internals/formats/snapshot.md).
#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include "core/store/snapshot.h"
#include "core/store/store.h"
#include "foundation/env/disk.h"
#include "program/cli/cluster/progress.h"

namespace witan::cli {

struct BackupContents {
  std::unique_ptr<store::Store> store;
  std::string checksum;
  uint64_t cluster = 0;  // 0: the file has no label
};

// `name` stands for the file in errors, which say what to do. `progress` may be null.
Result<BackupContents> read_backup(const std::string& name, env::File& file, Progress* progress);
// Checks only the size and the checksum, so that the state needs no memory.
Result<> check_backup(const std::string& name, env::File& file, Progress* progress);

Result<bool> is_snapshot_of_etcd(env::File& file);

// True for a backup of Witan in a bbolt database, which the functions above accept.
Result<bool> is_wrapped_backup(env::File& file);

// Writes the file that a member would send to `witan backup`, and returns its size.
Result<uint64_t> write_backup(store::Store& store, env::File& file);

// Verifies a backup that a member has sent, and inserts the id of its cluster, which the state lacks. Returns the new
// size. After an error, the file is useless.
Result<uint64_t> label_backup(const std::string& name, env::File& file, uint64_t cluster, Progress* progress);

// Builds the state from the stream that `witan backup` would save, without a file. Errors: those of the decoder, whose
// own checksum and digest take the place of the file's checksum.
class BackupStream {
 public:
  Result<> feed(std::string_view bytes);
  Result<std::unique_ptr<store::Store>> finish();

 private:
  store::SnapshotDecoder decoder_;
  uint64_t decoded_ = 0;
  std::string tail_;  // may be padding
};

}  // namespace witan::cli
