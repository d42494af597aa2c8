// A backup of Witan inside a bbolt database, which `etcdutl snapshot status` accepts
// (docs/internals/formats/etcd-snapshot.md).
#pragma once

#include <functional>
#include <memory>
#include <string_view>
#include "api/etcd/snapshot_container.h"
#include "program/migrate/etcd/bolt_reader.h"

namespace witan::migrate::etcd {

// Memory: about 2 MiB, and one byte for each key.
std::unique_ptr<api::etcd::SnapshotContainer> wrap_state(const api::etcd::SnapshotContainer::Contents& contents);

// The first byte of the state: after three pages, the header and the element of a leaf, and a key.
inline constexpr uint64_t kWrappedStateOffset = 3 * 4096 + 16 + 16 + 8;

// Passes the state to `take` in pieces. Errors: those of BoltReader.
Result<> read_wrapped_state(const BoltReader& database, const std::function<void(std::string_view)>& take);

}  // namespace witan::migrate::etcd
