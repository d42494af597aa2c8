// Store: the replicated state of a cluster. Holds a tree with history, leases, alarms and settings under one revision
// counter. Has no clock, thread or I/O, so that equal logs give equal states on all members (core C3, S2).
//
// Thread: a Store and its readers, pins and encoders belong to one loop. Results that are returned by value (Blob,
// VersionRef, ChangeBatchPtr) may be used on any thread and may outlive the Store.
// Lifetime: readers and encoders may be destroyed after their Store, but not stepped.
#pragma once

#include <cstdint>
#include <expected>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "core/store/authorize.h"
#include "core/store/command.h"
#include "core/store/late_ranges.h"
#include "core/store/lease_holder.h"
#include "core/store/readers.h"
#include "core/store/types.h"
#include "foundation/base/blob.h"
#include "foundation/base/result.h"
#include "foundation/base/time.h"

namespace witan::store {

struct State;

// Settings that influence the results of commands (core C3). They are replicated; only SettingsChange changes them. The
// defaults are constants and not flags of a member, because a new cluster must start with the same settings on all
// members.
struct Settings {
  int64_t memory_quota_bytes = -1;           // the node module checks it and raises the alarm; < 0: no quota
  int64_t history_bytes = int64_t{1} << 30;  // the leader compacts if the history is larger (core S3)
  int64_t min_lease_ttl_ms = 2000;           // for leases of the kind Etcd
  bool enforce_znode_quotas = false;         // reject ZooKeeper writes above a hard quota
  int64_t lease_keys_at_once = 1000;         // keys that one entry deletes when a lease ends (core L4a): 2 ms
};

// The result of a read. Contains a Failure instead of an Error, because APIs map its Reason to their own codes.
template <class T>
using OrFailure = std::expected<T, Failure>;

struct Applied {
  Reply reply;
  ChangeBatchPtr changes;              // null if the revision did not change, or has only jumped
  std::shared_ptr<LateRanges> late{};  // null if the reply is complete
};

struct LeaseInfo {
  LeaseId id;
  LeaseKind kind = LeaseKind::Etcd;
  int64_t ttl_ms = 0;        // granted
  int64_t remaining_ms = 0;  // at the last checkpoint; 0: no checkpoint, use the full TTL (core L3)
  size_t keys = 0;           // number of keys that the lease owns
  uint64_t generation = 0;   // of a session (core L5)
  uint32_t owner = 0;        // auth::Standing::owner of its creator
  LeaseHolder holder{};
};

// Data about the children of a znode of the ZooKeeper view (core T1).
struct Directory {
  int64_t created = 0;   // children ever created
  int64_t children = 0;  // children now, implied ones included
  Revision changed;      // revision of the last creation or deletion of a child
};

// Change batches in revision order. Each batch contains only changes in the requested ranges; batches without such
// changes are omitted. In the batch of the compacted revision `before` is always null, because previous values are
// compacted.
struct HistorySlice {
  std::vector<ChangeBatchPtr> batches;
  Revision through;  // the slice is complete up to this revision (core F3); continue with from = through + 1
  Revision current;  // revision of the store at the time of the read; if through == current, attach to the live stream
};

// Checksum of the logical current state and all tables. Does not depend on history and physical layout (core S7).
struct Digest {
  uint64_t high = 0;
  uint64_t low = 0;
  friend bool operator==(const Digest&, const Digest&) = default;
};
inline constexpr uint32_t kDigestVersion = 1;

struct Usage {
  size_t keys = 0;  // live keys
  size_t directories = 0;
  size_t leases = 0;
  size_t sessions = 0;        // leases of the kind ZooKeeper
  size_t session_keys = 0;    // keys owned by sessions
  int64_t data_bytes = 0;     // live keys and their versions, hidden znodes, access lists; equal on all members
  int64_t history_bytes = 0;  // versions since the compacted revision that only history contains; equal on all members
  int64_t compacted_bytes = 0;   // versions that are compacted, but not freed yet
  int64_t memory_bytes = 0;      // all of the above, tables, and versions not yet physically compacted; an estimate
  size_t child_cache_bytes = 0;  // local to this member, and not part of memory_bytes
};

class Store {
 public:
  explicit Store(const Settings& settings = {});
  ~Store();
  Store(const Store&) = delete;
  Store& operator=(const Store&) = delete;

  // ---- Writing ----------------------------------------------------------------------------------
  // Applies one log entry. Every decoded command has a defined result. Without `want_reply`, results that only a client
  // needs (reads, previous values) are omitted; they never influence the state (etcd #18667).
  // After about `slice` keys, the ranges of a transaction are left to Applied::late, unless the transaction writes to
  // a range after reading it. Requires index > applied_index().
  Applied apply(uint64_t index, const Command& command, bool want_reply, size_t slice = SIZE_MAX);
  // Raises applied_index() for an entry without a command (first entry of a term, configuration). Requires index >
  // applied_index().
  void advance(uint64_t index);

  // Returns the failure that the command would have now for a missing right, and any failure of operations on znodes.
  // Changes nothing.
  Failure foresee_denial(const Command& command, WallTime now) const;

  // ---- Position and totals ----------------------------------------------------------------------
  uint64_t applied_index() const;
  Revision revision() const;  // 1 when empty
  // The logical compaction revision, which is the only visible one (core S2). -1 before the first compaction, as in
  // etcd.
  Revision compacted() const;
  WallTime largest_stamp() const;  // used to compare times (core C4)
  const Settings& settings() const;
  std::vector<AlarmChange> alarms() const;         // active alarms, sorted by member and kind
  const std::vector<PrefixQuota>& quotas() const;  // sorted by prefix
  const BackupRecord& backups() const;
  const RestoreRecord& restore() const;
  // The longest TTL with which a client may hold a lock, at most kLongestLockTtlMs (core B6).
  int64_t longest_lock_ttl_ms() const;
  Usage usage() const;
  Digest digest() const;

  // ---- Feature level (core C5, core/store/feature_level.h) -------------------------------------------
  // The level by whose rules the next entry is applied.
  uint32_t level() const;
  bool level_is_marked() const;
  // The level of the entries before the first mark. A new store has level 4, and a store from a snapshot without a mark
  // has the level of the release that wrote the snapshot.
  uint32_t first_level() const;
  // Has no effect after the first mark.
  void assume_first_level(uint32_t level);

  // ---- Access control (core C6) -----------------------------------------------------------------
  // Immutable; another object after each change.
  const auth::TablesPtr& access() const;
  // The functions below judge only the reads of znodes. The caller judges all other reads with a permit.
  Permit permit(std::span<const std::string_view> principals, WallTime now) const { return {*state_, principals, now}; }
  Permit trial_permit(std::span<const std::string_view> principals, WallTime now, auth::MissingRights& missing) const {
    return {*state_, principals, now, missing};
  }

  // ---- Reading ----------------------------------------------------------------------------------
  VersionRef get(std::string_view key) const;
  // The number of keys that exist in the range now.
  size_t count(const KeyRangeView& range) const;
  // Reads a range in one step; only for ranges that are known to be small.
  // Failures: RevisionCompacted, RevisionInFuture.
  OrFailure<RangeResult> range(const Range& range) const;
  // Starts to read a range in slices. Copies the strings of `range`. Failures: as in range().
  OrFailure<RangeReader> start_range(const Range& range) const;
  // Evaluates a transaction that contains only ranges (also nested ones) on the current state, without a log entry.
  // Requires that it has no put or delete. The failure in the reply is as in apply().
  Reply read(const Txn& txn) const;
  // The strings of `txn` must outlive the reader.
  TxnReader start_txn(Txn txn) const;
  // Starts to compute HashKv; 0: the current revision. Failures: RevisionCompacted, RevisionInFuture.
  OrFailure<HashReader> start_hash(Revision revision) const;

  // ---- History for watches (core S1, F3) --------------------------------------------------------
  // Returns the changes of revisions >= `from` whose key is in one of `ranges`, oldest first. Visits about
  // `max_changes` changes and returns about `max_bytes`, but always completes at least one revision. If from >
  // revision(), the slice is empty and through == revision(). Failure: RevisionCompacted if from < compacted().
  OrFailure<HistorySlice> history(Revision from, std::span<const KeyRange> ranges, size_t max_changes,
                                  size_t max_bytes) const;
  // The newest revision whose stamp is not after `stamp`; at least compacted(). The leader compacts to this revision to
  // keep the history of a time span.
  Revision revision_as_of(WallTime stamp) const;
  // The lowest revision to which a compaction reduces history_bytes to `bytes`; compacted() if history_bytes is below
  // already.
  Revision revision_to_fit(int64_t bytes) const;

  // ---- Leases -----------------------------------------------------------------------------------
  // lease(), leases() and lease_keys() omit ending leases.
  std::optional<LeaseInfo> lease(LeaseId id) const;
  bool is_revoked_session(LeaseId id) const { return has_revoked_holder(*state_, id); }
  // Up to `limit` leases with an id above `after` (nullopt: from the lowest id), in id order.
  std::vector<LeaseInfo> leases(std::optional<LeaseId> after, size_t limit) const;
  std::vector<Blob> lease_keys(LeaseId id) const;  // sorted; empty if the lease does not exist
  // Whether the lease has ended and owns keys that LeaseCleanup commands have not deleted yet (core L4b).
  bool is_ending(LeaseId id) const;
  // The first ending lease above `after`; the lowest ending lease if there is none above; nullopt if no lease is
  // ending.
  std::optional<LeaseId> next_ending(LeaseId after) const;
  LeaseReader start_leases(LeaseKind kind) const;
  LeaseKeyReader start_lease_keys(LeaseId id) const;

  // ---- The ZooKeeper view (core T1-T4) ----------------------------------------------------------
  // Whether the znode exists, explicit or implied. "/" always exists.
  bool znode_exists(std::string_view path) const;
  // All fields are 0 if the znode does not exist or never had children.
  Directory directory(std::string_view path) const;
  // The number of visible znodes, including "/" and the base znodes below /zookeeper. Takes constant time.
  int64_t znode_count() const;
  // Executes ZooKeeper reads of `session` with the permissions of `principals` in one step; only for reads that are
  // known to be small.
  ZnodeReadsResult read_znodes(const ZnodeReads& reads, LeaseId session,
                               std::span<const std::string_view> principals) const;
  // The strings of `reads` and `principals` must outlive the reader.
  ZnodeReader start_znodes(ZnodeReads reads, LeaseId session, std::vector<std::string_view> principals) const;
  // Returns up to `limit` containers and TTL znodes that have expired at `now` (core T6), from the first path above
  // `after`. Visits at most `max_visited` znodes. Sets `after` to the path from which the next call continues; empty at
  // the end.
  std::vector<std::string> idle_znodes(WallTime now, std::string& after, size_t limit, size_t max_visited) const;

  // ---- Physical compaction ----------------------------------------------------------------------
  // Frees about `budget` changes that are logically compacted and not pinned by a reader. Returns false if nothing is
  // left to free now. Never changes the result of a read.
  bool compact_step(size_t budget);

  // ---- New cluster with this state --------------------------------------------------------------
  // Makes this state the first state of a new cluster. Clears alarms and resets every lease to its full TTL. New leases
  // get ids that the old cluster never used. A `revision_bump` above 0 raises the revision by this number and compacts
  // there. So a watch from any revision of the old cluster fails as compacted, even if that revision is newer than this
  // state. Requires that there are no readers. Error: Invalid (the revision would be too high); the store is unchanged.
  // A `plan` with a jump requires a bump. A plan that holds writes raises the feature level to kFeatureOfRestores.
  Result<> begin_cluster(uint64_t cluster_id, int64_t revision_bump, const RestorePlan& plan = {});
  // Replaces the users, roles, policies and tokens by those of a later state of the same cluster, whose feature level
  // is `later_level`. Raises the level to that number. Must precede begin_cluster().
  void take_later_access(const auth::Tables& later, uint32_t later_level);

 private:
  // Deletes the history, and continues with an empty revision at `revision`.
  void restart_history_at(Revision revision);
  // Has the effect of a mark (core C5a).
  void raise_level(uint32_t level);
  friend class Past;
  friend class SnapshotEncoder;
  friend class SnapshotDecoder;
  friend class StoreBuilder;
  friend struct StoreTestPeer;
  std::unique_ptr<State> state_;
};

}  // namespace witan::store
