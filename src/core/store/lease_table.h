// LeaseTable: leases of all kinds (core L1) and the keys that they own.
#pragma once

#include <algorithm>
#include <array>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string_view>
#include <utility>
#include <vector>

#include <absl/container/btree_map.h>
#include <absl/container/btree_set.h>
#include <absl/container/flat_hash_map.h>

#include "core/store/digest.h"
#include "core/store/directory.h"
#include "core/store/store.h"
#include "core/store/table.h"
#include "foundation/base/blob.h"

namespace witan::store {

struct LeaseRow {
  LeaseKind kind = LeaseKind::Etcd;
  bool ending = false;  // the lease has ended, and some of its keys are not deleted yet (core L4b)
  uint32_t owner = 0;   // auth::Standing::owner of its creator; 0: a member, or access control was off
  int64_t ttl_ms = 0;
  int64_t remaining_ms = 0;  // 0: no checkpoint
  uint64_t generation = 0;   // of a session: raised by every attach (core L5)
  LeaseHolder holder{};      // empty below kFeatureOfHolders
};

class LeaseTable {
 public:
  using Rows = Table<LeaseId, LeaseRow>;
  // etcd's maximum, 9,000,000,000 seconds. It does not overflow in any unit.
  static constexpr int64_t kMaxTtlMs = 9'000'000'000'000;

  explicit LeaseTable(DigestSum& digest) : digest_(digest) {}

  const LeaseRow* find(LeaseId id) const { return rows_.find(id); }
  // Whether commands can use the lease: false for an ending lease.
  bool has(LeaseId id, LeaseKind kind) const;
  // Returns an unused id. The id depends only on the allocation counter of the state (core L1). It is positive, because
  // etcd clients expect that.
  LeaseId allocate();
  // Returns an unused id for a session that `member_number` opens: the number in the top byte, then 24 bits of salt.
  LeaseId allocate_session(uint32_t member_number, uint32_t salt);
  // Requires an unused id that is not 0.
  void insert(LeaseId id, LeaseRow row);
  // Requires that the lease exists and owns no keys.
  void erase(LeaseId id);
  // Ignored if the lease does not exist or is ending.
  void checkpoint(LeaseId id, int64_t remaining_ms);

  // Requires that the lease exists.
  void begin_ending(LeaseId id);
  // The first ending lease above `after`; the lowest ending lease if there is none above; nullopt if no lease is
  // ending.
  std::optional<LeaseId> next_ending(LeaseId after) const;

  // Raises the generation of a session and returns it. Sets the TTL unless `ttl_ms` is 0. Requires that the session
  // exists.
  uint64_t reattach(LeaseId id, int64_t ttl_ms);
  // Requires that the lease exists.
  void set_holder(LeaseId id, const LeaseHolder& holder);

  // attach() and detach() require that the lease exists.
  void attach(LeaseId id, const Blob& key);
  void detach(LeaseId id, std::string_view key);
  // The first `limit` keys of the lease, sorted. Works for ending leases, too.
  std::vector<Blob> keys(LeaseId id, size_t limit = SIZE_MAX) const;
  bool owns_keys(LeaseId id) const { return keys_.contains(id); }
  // The first and the last key of the lease; nullopt if it has fewer than `least` keys.
  std::optional<std::pair<Blob, Blob>> outer_keys(LeaseId id, size_t least) const {
    const auto found = keys_.find(id);
    if (found == keys_.end() || found->second.size() < least) return std::nullopt;
    return std::pair(*found->second.begin(), *found->second.rbegin());
  }
  // True if `test` is true for all keys of the lease.
  bool all_keys(LeaseId id, const auto& test) const {
    const auto found = keys_.find(id);
    return found == keys_.end() || std::all_of(found->second.begin(), found->second.end(), test);
  }
  // The number of leases with this owner, without ZooKeeper's sessions; 0 for the owner 0.
  size_t owned_by(uint32_t owner) const;
  // The number of leases of a kind, including ending ones.
  int64_t count(LeaseKind kind) const { return counts_[static_cast<size_t>(kind)]; }
  class KeyWalk;

  // info() and list() omit ending leases.
  std::optional<LeaseInfo> info(LeaseId id) const;
  std::vector<LeaseInfo> list(std::optional<LeaseId> after, size_t limit) const;

  Rows& rows() { return rows_; }
  const Rows& rows() const { return rows_; }
  uint64_t allocated() const { return allocated_; }
  void restore_allocated(uint64_t allocated) { allocated_ = allocated; }
  // Leaves the next `count` ids unused, unless the ids would run out.
  void skip_ids(uint64_t count) {
    constexpr uint64_t kMaxAllocated = uint64_t{1} << 59;  // half of the limit in snapshot_decoder.cc
    if (allocated_ + count < kMaxAllocated) allocated_ += count;
  }
  // Skips more ids for each millisecond of `stamp` than a cluster can grant in that time. So a cluster that is founded
  // or restored later begins above all ids of its predecessor, unless the clocks were set back (core L1a, B7).
  void skip_ids_by_clock(WallTime stamp);
  int64_t memory_bytes() const;
  // The number of sessions, without ending ones, and the number of keys that sessions own, including ending ones.
  size_t sessions() const { return sessions_; }
  size_t session_keys() const { return session_keys_; }

 private:
  using Keys = absl::btree_set<Blob, BlobLess>;

  struct Walking {
    LeaseId id;
    std::optional<Blob> passed;           // keys up to this one were returned
    std::map<Blob, bool, BlobLess> kept;  // changed keys above `passed`; true: owned when the walk began
  };

  LeaseInfo info_of(LeaseId id, const LeaseRow& row) const;
  void keep(LeaseId id, const Blob& key, bool owned);
  // The leases of one connection share one holder. share() counts a lease and returns the shared copy.
  LeaseHolder share(const LeaseHolder& holder);
  void unshare(const LeaseHolder& holder);

  DigestSum& digest_;
  Rows rows_;
  absl::flat_hash_map<LeaseId, Keys> keys_;  // only leases with keys; never iterated
  std::set<LeaseId> ending_;
  std::map<uint32_t, size_t> owned_;              // see owned_by()
  absl::btree_map<LeaseHolder, size_t> holders_;  // with the number of their leases
  std::array<int64_t, 3> counts_{};               // by kind
  int64_t holder_bytes_ = 0;
  size_t attached_ = 0;
  size_t sessions_ = 0;
  size_t session_keys_ = 0;
  uint64_t allocated_ = 0;
  std::vector<std::weak_ptr<Walking>> walks_;
};

// The keys that a lease owned when the walk began, sorted. Keys may be attached and detached during the walk (core
// P4a). The table must exist when next() is called.
class LeaseTable::KeyWalk {
 public:
  KeyWalk(LeaseTable& table, LeaseId id);
  // Returns at most `limit` keys; no keys at the end.
  std::vector<Blob> next(size_t limit);

 private:
  LeaseTable* table_;
  std::shared_ptr<Walking> walking_;
};

}  // namespace witan::store
