// Archiver: copies the log of a cluster into an archive, and decides when a full backup is due (core B).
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

  // Error: Refused, if the keys do not fit the newest file, so that no archive has plain and encrypted files.
  Result<> check_keys() const;
  // Writes all new entries into one file. After an error, the next call continues at the same place.
  Result<> follow();
  // Checks that the newest full backup and the files after it are still in the folder. If not, the archive is
  // incomplete until the next full backup. follow() does this before each report to the cluster (core B8).
  Result<> check_files();

  bool wants_full() const;
  void on_full(const Result<FileName>& full);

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
  enum class Copied : uint8_t { All, LogIsCut, LogDiffers };

  // Returns the state of the cluster as the end of a file, and sets now_.
  Result<FileEnd> read_position();
  // Replaces the number of the cluster's history.
  Result<> begin_history(uint64_t present);
  // Continues after the files of the history of `position`, or at `position` if there are none.
  Result<> resume(const FileEnd& position);
  // Reads a full backup and the files that continue it. Reports the first damage. Error: Unavailable, for the
  // outage of a bucket.
  Result<bool> is_whole(const Files& files, const FileName& full) const;
  void set_full(const FileName& full);
  Result<Copied> copy_entries(FileEnd position);
  Result<> record_gap(FileEnd position);
  // Tells the cluster how recent the archive is.
  Result<> note_progress();

  const Folder& folder_;
  Cluster& cluster_;
  const Options options_;
  Rng rng_;

  FileEnd end_;
  uint64_t first_index_ = 0;
  uint64_t chain_start_ = 0;            // the archive has all entries from here to end_
  std::optional<FileName> full_;        // the newest one
  std::optional<uint64_t> full_bytes_;  // the size of its file, from the first successful look
  WallTime now_;                        // of the last read_position()
  WallTime noted_;
  WallTime full_failed_;
  int full_failures_ = 0;  // in a row
};

}  // namespace witan::archive
