// Origin: the cluster and the moment of a backup of Witan or a snapshot of etcd. The functions build no store and
// verify no checksum. Their errors are those of the file, because damage only leaves the origin unknown.
#pragma once

#include <cstdint>
#include <string_view>

#include "foundation/base/result.h"
#include "foundation/env/disk.h"

namespace witan::migrate::etcd {

// The field of a backup's position that has the cluster id (docs/internals/formats/snapshot.md).
inline constexpr uint32_t kOriginField = 40;
// The bucket of an export whose only key is the cluster id (docs/internals/formats/etcd-snapshot.md).
inline constexpr std::string_view kOriginBucket = "witan_origin";

struct Origin {
  uint64_t cluster = 0;  // 0: unknown
  int64_t revision = 0;  // 0: the file is damaged, or of another kind
  int64_t stamp_ms = 0;  // of the last entry; only in a backup of Witan
};

// Reads only the start of the file.
Result<Origin> origin_of_backup(env::File& file);
// etcd stores no cluster id, so a hash of the member ids takes its place.
Result<Origin> origin_of_snapshot(env::File& file);

// True if the history in `backup` has one of the revisions of `earlier` with a time after `earlier`. The cluster has
// then lost its data, and has used the revision a second time.
Result<bool> repeats_revision(env::File& backup, const Origin& earlier);

}  // namespace witan::migrate::etcd
