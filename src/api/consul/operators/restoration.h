// Restoration: `consul snapshot restore` in a running cluster. The store also holds the data of etcd and ZooKeeper, so
// the store is not replaced. Ordinary transactions of bounded size make Consul's keys equal to the snapshot's records:
//
//   1. Mark writes a random id to kRestoreMark. Later transactions compare the id, and fail after a newer restore.
//   2. Write stores the records in order: nodes, services, checks, sessions, KV entries, config entries, queries.
//   3. Delete removes the keys that the snapshot lacks, in reverse order, because later kinds depend on earlier kinds.
//   4. Unmark deletes kRestoreMark.
//
// The caller repeats plan(), a commit and advance() until finished(). Clients keep running meanwhile. So a key that a
// running process maintains is left alone, and a lock never passes directly from one session to another.
// docs/internals/formats/consul-snapshot.md has all rules.
#pragma once

#include <cstddef>
#include <span>
#include <string>

#include "api/consul/names.h"
#include "api/consul/operators/archive.h"

namespace witan::api::consul {

// Exists from the first transaction of a restore to its last.
inline constexpr std::string_view kRestoreMark = "/witan/restore";

// Twice the session's TTL, after which Consul expires a session. Zero for a session without a TTL.
Duration lease_time_of(const Session& session);

class Restoration {
 public:
  // `records` are those of an ArchiveReader, which must outlive this object. A KV entry whose ModifyIndex is below
  // `least_index` is written even if the entry equals its record, so that the entry gets a new index.
  Restoration(std::span<const ArchiveRecord> records, store::Revision least_index)
      : records_(records), least_index_(least_index) {}

  // Fills the draft of the next transaction. May run again after a conflict. Requires !finished().
  Result<> plan(Draft& draft);
  // Continues after the last plan, whose draft was committed.
  void advance() { committed_ = planned_; }
  bool started() const { return committed_.phase != Phase::Mark; }
  // False if another restore has begun. Requires started().
  bool is_current(const View& view) const { return cell_of(view.find(kRestoreMark)).value.view() == mark_; }
  bool has_only_its_mark_left() const { return committed_.phase == Phase::Unmark; }
  bool finished() const { return committed_.phase == Phase::Done; }

 private:
  enum class Phase : uint8_t { Mark, Write, Delete, Unmark, Done };
  struct Position {
    Phase phase = Phase::Mark;
    size_t record = 0;                                    // Write: the next record
    ArchiveRecord::Kind kind = ArchiveRecord::kLastKind;  // Delete: the kinds descend
    std::string key;                                      // Delete: the next key, after its prefix
  };

  Result<> plan_writes(Draft& draft);
  void plan_deletions(Draft& draft);
  void write_session(Draft& draft, const ArchiveRecord& record) const;
  const ArchiveRecord* find(ArchiveRecord::Kind kind, std::string_view key) const;

  const std::span<const ArchiveRecord> records_;
  const store::Revision least_index_;
  std::string mark_;
  std::string kv_root_;
  Position committed_;  // each plan() starts here
  Position planned_;    // the position after the draft of the last plan()
};

}  // namespace witan::api::consul
