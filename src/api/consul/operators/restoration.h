// Restoration: makes the data of Consul's API equal to the records of an archive, in transactions of bounded size.
// docs/internals/formats/consul-snapshot.md has the rules.
#pragma once

#include <cstddef>
#include <span>
#include <string>

#include "api/consul/names.h"
#include "api/consul/operators/archive.h"

namespace witan::api::consul {

// Exists from the first transaction of a restore to its last.
inline constexpr std::string_view kRestoreMark = "/witan/restore";

// Zero for a session without a lease.
Duration lease_time_of(const Session& session);

class Restoration {
 public:
  // `records` are those of an ArchiveReader, which must outlive this object.
  // An entry whose index is below `least_index` is written even if it equals its record.
  Restoration(std::span<const ArchiveRecord> records, store::Revision least_index)
      : records_(records), least_index_(least_index) {}

  // Fills the draft of the next transaction. May run again after a conflict.
  Result<> plan(Draft& draft);
  // Continues after the last plan, whose draft was committed.
  void advance() { at_ = planned_; }
  bool started() const { return at_.phase != Phase::Mark; }
  // False if another restore has begun. Requires started().
  bool is_current(const View& view) const { return cell_of(view.find(kRestoreMark)).value.view() == mark_; }
  bool has_only_its_mark_left() const { return at_.phase == Phase::Unmark; }
  bool finished() const { return at_.phase == Phase::Done; }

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
  Position at_;
  Position planned_;
};

}  // namespace witan::api::consul
