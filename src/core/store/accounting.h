// Memory that keys, versions and changes count for in budgets: sizes on a 64-bit machine, malloc's header included. The
// sizes are constants, so that every member and every build computes the same sums (core C3).
// docs/internals/decisions/0004-memory-of-a-key.md has the budget.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>

#include "core/store/types.h"

namespace witan::store {

inline constexpr int64_t kBlobBytes = 16;     // header of the blob and of malloc
inline constexpr int64_t kVersionBytes = 64;  // a Version and malloc's header
inline constexpr int64_t kKeyBytes = 36;      // slot in a leaf that is two thirds full
inline constexpr int64_t kChangeBytes = 24;
inline constexpr int64_t kZnodeEventBytes = 32;
inline constexpr int64_t kBatchBytes = 88;  // batch without its changes, malloc's header, slot in the history
inline constexpr int64_t kStepBytes = 16;   // one step of a chain with more than one version

inline int64_t bytes_of(const Blob& blob) {
  return blob.is_null() ? 0 : kBlobBytes + static_cast<int64_t>(blob.size());
}
inline int64_t bytes_of(const Version& version) { return kVersionBytes + bytes_of(version.value); }
// A live key with its present version.
inline int64_t bytes_of_row(const Blob& key, const Version& version) {
  return kKeyBytes + bytes_of(key) + bytes_of(version);
}

// ---- Charges for the memory of a prefix (core S8). They are rules of apply, so a change needs a new feature level.
// The charge of an item covers the item while it exists, and also the history that its deletion leaves. So a delete
// needs no room.

inline constexpr int64_t kFormerZnodeBytes = 104 + kBlobBytes;  // the record, its share of the index, its path's buffer
inline constexpr int64_t kFormerAclBytes = 32 + 2 * kBlobBytes;
inline constexpr int64_t kLeaseCharge = 512;  // the row, the longest holder, and the deadline on the leader

// Leases have no keys, so they count under these names, by LeaseKind.
inline constexpr std::string_view kLeaseNames[] = {"/witan/leases/etcd", "/witan/leases/zookeeper",
                                                   "/witan/leases/consul"};
// True if the leases of a LeaseKind count for `quota`. They do not count for "/witan/", because the history of one
// service would then refuse the sessions of all clients.
inline bool counts_leases(const PrefixQuota& quota, size_t kind) {
  return quota.prefix.starts_with("/witan/leases/") && kLeaseNames[kind].starts_with(quota.prefix);
}

inline int64_t charge_of_event(std::string_view path) {
  return kZnodeEventBytes + kBlobBytes + static_cast<int64_t>(path.size());
}
// The key with its version, and the revision that deletes the key.
inline int64_t charge_of_key(std::string_view key, size_t value_bytes) {
  const int64_t row = kKeyBytes + kVersionBytes + 2 * kBlobBytes + static_cast<int64_t>(key.size() + value_bytes);
  return row + kBatchBytes + kChangeBytes + 2 * kStepBytes + charge_of_event(key);
}
// A deleted znode leaves its path and its access list twice: for an undo, and to protect its past values. A change of
// the list leaves both once, with a revision and an event.
inline int64_t charge_of_row(std::string_view path, size_t acl_bytes) {
  return kFormerZnodeBytes + kFormerAclBytes + kBatchBytes + 2 * static_cast<int64_t>(path.size() + acl_bytes);
}
// A deleted directory leaves its sequence number and an event, which are larger than its row.
inline int64_t charge_of_directory(std::string_view path) {
  if (path == "/" || path == "/witan") return 0;  // also parents of keys that do not count for "/" or for "/witan/"
  return kFormerZnodeBytes + static_cast<int64_t>(path.size()) + charge_of_event(path);
}
// The history that the creation of any of these items leaves.
inline int64_t charge_of_creation(std::string_view path) { return kBatchBytes + kChangeBytes + charge_of_event(path); }

}  // namespace witan::store
