// The full backups of an archive, and its retention. Each function needs the memory of one state.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include "program/archive/catalog.h"
#include "program/archive/cluster.h"

namespace witan::archive {

Point point_of(const store::Store& store);

// Builds the store of a full backup, and compares its digest. Errors: those of read_blocks().
Result<std::unique_ptr<store::Store>> load_full(const Folder& folder, const FileName& full);

// Writes a full backup, and builds a store from the written bytes, as a restore does.
// Errors: those of the cluster and of BlockWriter; Unavailable, if the cluster has another history now.
Result<FileName> take_full(const Folder& folder, Cluster& cluster, uint64_t history);

// Deletes the files of one history that no restore to `oldest` or later needs, after load_full() has accepted the
// backup that replaces them (core B4). Returns their number.
Result<size_t> delete_before(const Folder& folder, uint64_t history, WallTime oldest);

}  // namespace witan::archive
