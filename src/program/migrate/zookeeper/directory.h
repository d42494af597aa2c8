// read_directory(): reads a ZooKeeper data directory into memory, with the state that ZooKeeper would serve after a
// start.
#pragma once

#include <string>
#include <string_view>

#include "foundation/base/result.h"
#include "foundation/env/disk.h"
#include "program/migrate/zookeeper/imported.h"

namespace witan::migrate::zookeeper {

struct Options {
  std::string data_dir;      // dataDir of zoo.cfg, or its version-2
  std::string data_log_dir;  // dataLogDir of zoo.cfg, or its version-2; empty if zoo.cfg has none
  bool check_digests = true;
};

// Reads the newest valid snapshot and replays the logs from there. Supports directories of ZooKeeper 3.4 to 3.9. No
// server may be running on them. Changes nothing. Memory: the tree and one record.
//
// Errors: NotFound if the directory has no files of ZooKeeper, Io, and Corrupt for everything that cannot be read or is
// inconsistent; there is no partial result. The message names file and byte, and says what to do. The tree must match
// every digest that ZooKeeper wrote.
Result<Imported> read_directory(env::Disk& disk, const Options& options);

// The two checks refuse files that may lack acknowledged writes, although ZooKeeper would start from these files.
// Errors: Invalid, with the way to accept the files; NotFound; Io. `log_flag` is the flag that sets `data_log_dir`.
Result<> check_has_logs(env::Disk& disk, const Options& options, std::string_view log_flag);
// `imported` must reach the zxid of each snapshot that was skipped.
Result<> check_skipped_snapshots(env::Disk& disk, const Options& options, const Imported& imported);

}  // namespace witan::migrate::zookeeper
