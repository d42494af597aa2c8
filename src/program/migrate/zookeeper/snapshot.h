// read_snapshot(): reads ZooKeeper's snapshot files.
#pragma once

#include <cstdint>
#include <optional>

#include "program/migrate/zookeeper/input.h"
#include "program/migrate/zookeeper/transaction.h"
#include "program/migrate/zookeeper/tree.h"

namespace witan::migrate::zookeeper {

// The digest of the tree after the transaction `zxid`, which is the last one whose effects the snapshot may contain.
struct SnapshotDigest {
  int64_t zxid = 0;
  WrittenDigest written;
};

// The parts after the tree. Each was added by a later version of ZooKeeper.
struct SnapshotTrailer {
  std::optional<SnapshotDigest> digest;  // 3.6
  std::optional<int64_t> last_zxid;      // 3.9
};

// Reads a complete snapshot into `tree`, which must be empty, and verifies its checksums. After an error `tree` must
// not be used.
Decoded<SnapshotTrailer> read_snapshot(Input& in, Tree& tree);

}  // namespace witan::migrate::zookeeper
