// Finds ZooKeeper's snapshots and logs by their names.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "foundation/base/result.h"
#include "foundation/env/disk.h"

namespace witan::migrate::zookeeper {

enum class Compression : uint8_t { None, Gzip, Snappy };

struct DataFile {
  std::string path;
  int64_t zxid = 0;  // a snapshot: the last transaction in it; a log: the first transaction in it
  Compression compression = Compression::None;
};

struct Listing {
  std::string directory;                   // the directory of the files: the given one or its version-2
  std::vector<DataFile> snapshots;         // the newest first
  std::vector<DataFile> logs;              // the oldest first
  std::vector<std::string> unknown_files;  // files whose names begin like a snapshot or log but are not valid
};

// Returns NotFound if the directory does not exist.
Result<Listing> list_files(env::Disk& disk, const std::string& directory);

}  // namespace witan::migrate::zookeeper
