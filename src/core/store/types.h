// Types of the replicated state: revisions, leases, versions of keys, ranges, change batches.
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include <absl/container/inlined_vector.h>

#include "core/store/quota_limits.h"
#include "foundation/base/blob.h"
#include "foundation/base/strong.h"
#include "foundation/base/time.h"

namespace witan::store {

// The one counter of visible changes: etcd's revision, ZooKeeper's zxid, Consul's index. An empty store has revision 1.
using Revision = Strong<struct RevisionTag, int64_t>;
// One id space for etcd leases, ZooKeeper and Consul sessions (core L1). 0 = none. Negative ids are legal.
using LeaseId = Strong<struct LeaseIdTag, int64_t>;

enum class LeaseKind : uint8_t { Etcd = 0, ZooKeeper = 1, Consul = 2 };

enum class ZnodeKind : uint8_t { Ordinary = 0, Container = 1, Ttl = 2 };

// A wall-clock time in six bytes: milliseconds within about 4,400 years of 1970. Times outside that range are clamped.
class Stamp {
 public:
  constexpr Stamp() = default;
  constexpr explicit Stamp(WallTime time) {
    constexpr int64_t kLimit = (int64_t{1} << 47) - 1;
    const int64_t ms = time.ms > kLimit ? kLimit : time.ms < -kLimit ? -kLimit : time.ms;
    for (int i = 0; i < 6; ++i) bytes_[i] = static_cast<uint8_t>(ms >> (8 * i));
  }
  constexpr WallTime time() const {
    uint64_t ms = 0;
    for (int i = 0; i < 6; ++i) ms |= static_cast<uint64_t>(bytes_[i]) << (8 * i + 16);
    return WallTime{static_cast<int64_t>(ms) >> 16};
  }
  constexpr int64_t ms() const { return time().ms; }

 private:
  uint8_t bytes_[6] = {};
};

// One version of a key. Immutable and never copied: the version chain, history and change batches share it.
struct Version {
  mutable std::atomic<uint32_t> references{1};
  Stamp created;  // when the key was created; a deletion ends this life of the key
  Stamp modified;
  Revision create_revision;  // revision at which the key was created
  Revision mod_revision;     // revision that wrote this version
  int64_t version = 0;       // 1 at creation
  LeaseId lease;
  Blob value;  // null differs from empty (ZooKeeper)
};
static_assert(sizeof(Version) == Blob::kFrontBytes, "docs/internals/decisions/0004-memory-of-a-key.md has the budget");

// Returns a version with `value` and one reference. A value that comes from Blob::with_front() and is not shared
// contains the version, which saves an allocation.
Version* new_version(Blob value);
// Destroys a version without references.
void delete_version(const Version* version);

// A counted reference to a Version; null means "no such key".
class VersionRef {
 public:
  VersionRef() = default;
  explicit VersionRef(const Version* adopted) : version_(adopted) {}
  VersionRef(const VersionRef& other) noexcept : version_(other.version_) {
    if (version_ != nullptr) version_->references.fetch_add(1, std::memory_order_relaxed);
  }
  VersionRef(VersionRef&& other) noexcept : version_(std::exchange(other.version_, nullptr)) {}
  VersionRef& operator=(VersionRef other) noexcept {
    std::swap(version_, other.version_);
    return *this;
  }
  ~VersionRef() {
    if (version_ != nullptr && version_->references.fetch_sub(1, std::memory_order_acq_rel) == 1) {
      delete_version(version_);
    }
  }
  explicit operator bool() const { return version_ != nullptr; }
  const Version* get() const { return version_; }
  // Releases the pointer without decrementing the count, which the caller then owns.
  const Version* release() { return std::exchange(version_, nullptr); }
  const Version* operator->() const { return version_; }
  const Version& operator*() const { return *version_; }

 private:
  const Version* version_ = nullptr;
};

// A key and one of its versions.
struct KeyVersion {
  Blob key;
  VersionRef version;
};

// The keys in [begin, end), in byte order. An empty `end` means no upper bound.
struct KeyRange {
  std::string begin;
  std::string end;

  static KeyRange single(std::string_view key) { return {std::string(key), std::string(key) + '\0'}; }
  static KeyRange all() { return {std::string(), std::string()}; }
  bool contains(std::string_view key) const { return key >= begin && (end.empty() || key < end); }
  bool empty() const { return !end.empty() && end <= begin; }
};
// A KeyRange that does not own its bytes, for commands. `single` selects the one key `begin`, whose `end` would need a
// new string.
struct KeyRangeView {
  std::string_view begin;
  std::string_view end;  // empty: unbounded, unless single
  bool single = false;

  bool contains(std::string_view key) const {
    return single ? key == begin : key >= begin && (end.empty() || key < end);
  }
};

// One key's change. `before` null: created. `after` null: deleted. Values are shared, not copied.
struct Change {
  Blob key;
  VersionRef before;
  VersionRef after;
};

// One event of a znode in the ZooKeeper view. Created and Deleted are also events for watches on the parent's children.
struct ZnodeEvent {
  enum class Type : uint8_t { Created, Deleted, Changed } type = Type::Created;
  Blob path;
  Blob acl;               // access list for delivering the event (core/store/acl.h); null: open to everybody
  Blob parent_acl;        // access list for delivering it as an event of the parent's children
  bool only_acl = false;  // the access list has changed, which fires no watch
};

// All changes of one revision, in the order of the operations (core F2). Immutable and shared.
struct ChangeBatch {
  Revision revision;
  absl::InlinedVector<Change, 1> changes;  // each key once; inlined because memory has a batch for each revision
  // The znode events in order. Null if they can be derived from `changes`, which is impossible with implied znodes,
  // ACLs, the hidden table, or a znode that changed twice. Read them with for_each_znode_event()
  // (core/store/znode_events.h).
  std::unique_ptr<std::vector<ZnodeEvent>> znode_events;
};
using ChangeBatchPtr = std::shared_ptr<const ChangeBatch>;

// The memory of the results of a read and of their encoding, in bytes. Large values do not count, because they are
// shared.
struct ReadSize {
  size_t collected = 0;
  size_t expected = 0;  // at the end, if the other keys are like the keys so far
};

// The replicated facts about the backups of a cluster (core B2). A restored or recovered cluster starts without them.
struct BackupRecord {
  uint64_t history = 0;      // a random number, which the first archiver chooses
  WallTime covered;          // the newest backup has all writes up to this time; 0: no backup is known
  bool is_download = false;  // of the newest backup; see BackupNote
};

}  // namespace witan::store
