// The header of ZooKeeper's snapshot and log files (16 bytes).
#pragma once

#include <cstdint>

#include <fmt/format.h>

#include "program/migrate/zookeeper/input.h"

namespace witan::migrate::zookeeper {

inline constexpr int32_t kSnapshotMagic = 0x5a4b534e;  // "ZKSN"
inline constexpr int32_t kLogMagic = 0x5a4b4c47;       // "ZKLG"
inline constexpr int32_t kFileVersion = 2;

inline void read_file_header(Input& in, int32_t magic) {
  const int32_t found = in.int32();
  const int32_t version = in.int32();
  in.int64();  // the database id, which ZooKeeper does not use
  if (in.ok() && found != magic) in.refuse("it does not begin with ZooKeeper's magic number");
  if (in.ok() && version != kFileVersion) in.refuse(fmt::format("it has format version {} instead of 2", version));
}

}  // namespace witan::migrate::zookeeper
