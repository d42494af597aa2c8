// Archiver: continuous backup. It copies the Raft log of a cluster into a folder, and decides when a full backup is due
// (docs/internals/core.md, section B). A full backup and the entries after it restore any later state (replay.h):
//
//   full backup at 100 | entries 101-140 | entries 141-190 | gap 191-500 | entries 501-530 | full backup at 520 | ...
//
// A *gap* records entries that the cluster had deleted before they were copied. A new full backup must follow.
// A *history* is one timeline of the log. Its random number is in the cluster's state and in each file name. A cluster
// that was restored or has lost entries uses log indexes again, and so begins a new history.
// A *note* is a write of the archiver to the cluster, which sets that number or reports how recent the archive is.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include "foundation/base/rng.h"
#include "program/archive/blocks.h"
#include "program/archive/cluster.h"

namespace witan::archive {

// The owner calls follow() regularly. If wants_full(), it runs take_full(), which may overlap with further calls of
// follow(), and passes the result to on_full(). The only clock is that of the cluster.
class Archiver {
 public:
  struct Options {
    Duration full_every = std::chrono::hours(6);
    uint64_t seed = 0;  // for the number of a new history
    std::function<void(std::string_view event, const std::string& text)> report;
  };

  // `folder` must be locked. It and `cluster` must outlive the archiver.
  Archiver(const Folder& folder, Cluster& cluster, Options options)
      : folder_(folder), cluster_(cluster), options_(std::move(options)), rng_(options_.seed) {}

  // Error: Refused, if the encryption keys do not fit the newest file, so that no archive mixes plain and encrypted
  // files.
  Result<> check_keys() const;
  // Writes all new entries into one file. After an error, the next call continues at the same place.
  Result<> follow();
  // Checks that the newest full backup and the files after it are still in the folder. If not, the archive is
  // incomplete until the next full backup. follow() does this before each report to the cluster (core B8).
  Result<> check_files();

  bool wants_full() const;
  // True from a failed full backup until the next good one, which may be minutes later.
  bool has_failed_full() const { return full_failures_ > 0; }
  void on_full(const Result<FileName>& full);

  // True if the last follow() has copied all entries, even if its note has failed.
  bool is_current() const { return is_current_; }
  // 0 until follow() has reached the cluster.
  uint64_t history() const { return end_.name.history; }
  // The remaining functions require that history() is not 0.
  // The index at which this archiver began to add entries to the history.
  uint64_t first_index() const { return first_index_; }
  WallTime cluster_clock() const { return now_; }
  const Point& end() const { return end_.name.end; }
  // True if a full backup precedes the entries up to end().
  bool is_complete() const { return full_ && full_->end.index >= chain_start_; }

 private:
  enum class CopyResult : uint8_t { All, LogCompacted, LogDiverged };

  // Returns the cluster's history, applied index and digest, in the form that ends a file. Sets now_.
  Result<FileEnd> read_position();
  // Replaces the number of the cluster's history.
  Result<> begin_history(uint64_t present);
  // Continues after the files of the history of `position`, or at `position` if there are none.
  Result<> resume(const FileEnd& position);
  // Reads a full backup and the files that continue it. Reports the first damage. Error: Unavailable, for the
  // outage of a bucket.
  Result<bool> is_intact(const Files& files, const FileName& full) const;
  void set_full(const FileName& full);
  // Writes the entries after end() and up to `position` into one file. Only the result All advances end().
  Result<CopyResult> copy_entries(FileEnd position);
  Result<> record_gap(FileEnd position);
  // Tells the cluster how recent the archive is.
  Result<> note_progress();

  const Folder& folder_;
  Cluster& cluster_;
  const Options options_;
  Rng rng_;

  FileEnd end_;  // the state after the last archived entry
  bool is_current_ = false;
  uint64_t first_index_ = 0;
  uint64_t chain_start_ = 0;            // the archive has all entries from here to end_
  std::optional<FileName> full_;        // the newest full backup
  std::optional<uint64_t> full_bytes_;  // its first known size, to detect a truncation
  WallTime now_;                        // of the last read_position()
  WallTime last_note_at_;
  WallTime full_failed_at_;
  int full_failures_ = 0;  // in a row
};

}  // namespace witan::archive
