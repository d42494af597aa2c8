// export_snapshot(): writes a store as a snapshot that etcd 3.4 to 3.7 restore.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "core/store/store.h"
#include "foundation/env/disk.h"
#include "program/migrate/etcd/snapshot_file.h"

namespace witan::migrate::etcd {

// Writes to the empty `file`, reads it again, and compares it with the store. Does not sync the file. Returns a
// sentence for each kind of data that etcd cannot hold. Errors: Refused, with the remedy; Corrupt; Io.
// `cluster` becomes Origin::cluster.
Result<std::vector<std::string>> export_snapshot(const store::Store& store, env::File& file, const OnProgress& progress,
                                                 uint64_t cluster = 0);

// True if the snapshot lacks the ACL of a znode, so that etcd gives more clients access to its key.
bool drops_acls(const store::Store& store);

}  // namespace witan::migrate::etcd
