// Reads a backup: the stream of Maintenance.Snapshot in a file (docs/internals/formats/snapshot.md).
#pragma once

#include <memory>
#include <string>

#include "core/store/store.h"
#include "foundation/env/disk.h"
#include "program/cli/cluster/progress.h"

namespace witan::cli {

struct BackupContents {
  std::unique_ptr<store::Store> store;
  std::string checksum;
};

// `name` stands for the file in errors, which say what to do. `progress` may be null.
Result<BackupContents> read_backup(const std::string& name, env::File& file, Progress* progress);
// Checks only the size and the checksum, so that the state needs no memory.
Result<> check_backup(const std::string& name, env::File& file, Progress* progress);

Result<bool> is_snapshot_of_etcd(env::File& file);

}  // namespace witan::cli
