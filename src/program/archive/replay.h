// Replayer: point-in-time recovery. It loads the newest full backup at or before a target, and applies the archived log
// entries up to the target with the store's own code (core B3). Each file ends with the digest of the cluster's state,
// which the replayed state must match.
//
// A *history* is one timeline of the log (archiver.h). A *stamp* is the wall-clock time in an entry. Stamps never fall,
// so they stay ahead of a clock that was set back. A *window* is a range of states that the files can restore. The
// *retention* is the deletion of old files by an archiver, which may run while the replayer reads.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>
#include "core/store/stamp_lead.h"
#include "core/store/store.h"
#include "program/archive/catalog.h"

namespace witan::archive {

// The state to restore. `value` is a log index, a revision, or a Unix time in milliseconds.
struct Target {
  enum class Kind : uint8_t {
    Index,
    Revision,  // the first state with this revision
    Time,      // the last state at or before this time
  };

  Kind kind = Kind::Index;
  int64_t value = 0;
  std::optional<int64_t> age_ms{};  // set if the user gave the time as an age, such as "ten minutes ago"

  // The end of the newest file, even if that file cannot be restored, so that no restore silently gives an older state.
  static Target newest(const Files& files) { return {Kind::Index, static_cast<int64_t>(newest_of(files).end.index)}; }
};

using OnProgress = std::function<void(std::string_view stage, uint64_t done, uint64_t total)>;

// Reads one history. Needs the memory of one state.
class Replayer {
 public:
  // `folder` must outlive this object.
  Replayer(const Folder& folder, Files files, OnProgress progress)
      : folder_(folder), files_(std::move(files)), progress_(std::move(progress)) {}

  // Compares the digest after each file. Avoids a damaged file if other files lead to the target.
  // Errors: OutOfRange, with the damage and the nearest possible targets, or for an ambiguous age; Refused and Io, as
  // in read_blocks().
  Result<std::unique_ptr<store::Store>> restore(Target target);
  // Reads and replays all files, and adds all faults to damage(). Files that the retention deletes meanwhile are no
  // fault. Errors: Refused; Io; Unavailable, if the retention always deletes all files before they are read.
  Result<> verify();

  // How far the stamps after a time were ahead of the clocks; no lead for other targets. Error: Unavailable.
  Result<store::StampLead> stamp_lead(Target target, WallTime now) const;

  // Without the files that were found to be damaged.
  std::vector<Window> windows() const { return windows_of(files_); }
  const std::vector<std::string>& damage() const { return damage_; }

 private:
  // The full backup and the files of entries that lead to the target; empty if there are none.
  Files path_to(Target target) const;
  // Replays up to the entry `limit`, and sets `found` to the index of the target. Returns null after a damaged file.
  Result<std::unique_ptr<store::Store>> replay(const Files& path, Target target, uint64_t limit, uint64_t& found);
  // Drops a damaged or missing file from files_. Returns any other error.
  Result<> exclude_file(const FileName& file, const Error& error);
  // Names the nearest states before and after the target that can be restored.
  Error out_of_range_error(Target target) const;
  // Rejects an age if the stamps around the target were ahead of the clocks (core B8).
  Result<> check_age(Target target) const;

  // Lists the folder again, and sets retained_from_.
  Result<Files> list_again(uint64_t history);
  // Adds to damage_ each range of entries that has neither a file nor the record of a gap.
  void find_missing_files();
  // Reads each of files_, and replays from each full backup to the next one.
  Result<> replay_all();

  const Folder& folder_;
  Files files_;
  uint64_t retained_from_ = 0;  // the index of the oldest full backup; the retention may delete the files before it
  const OnProgress progress_;
  std::vector<std::string> damage_;
};

}  // namespace witan::archive
