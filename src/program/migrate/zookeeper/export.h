// Writes a data directory for ZooKeeper.
#pragma once

#include <string>
#include <string_view>

#include "foundation/env/disk.h"
#include "program/migrate/zookeeper/from_store.h"

namespace witan::migrate::zookeeper {

// The name of an empty file in each export, before the zxid. ZooKeeper ignores the file.
inline constexpr std::string_view kExportMark = "witan-export-";

// Error: Exists, if `data_dir` has files of ZooKeeper, which would mix them with the export.
Result<> check_export_target(env::Disk& disk, const std::string& data_dir);

// Writes `data_dir`/version-2 with one snapshot and the files of its epoch. The folder gets that name only after the
// snapshot was read back and compared. Errors: Io; Corrupt for a difference.
Result<> write_directory(env::Disk& disk, const std::string& data_dir, const Imported& tree,
                         const OnProgress& progress);

}  // namespace witan::migrate::zookeeper
