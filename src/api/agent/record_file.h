// RecordFile: a list of keys and values in one file, which each save replaces as a whole (formats/agent.md).
#pragma once

#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "foundation/base/blob.h"
#include "foundation/base/guard.h"
#include "foundation/base/lasting_warning.h"
#include "foundation/base/log.h"
#include "foundation/env/disk.h"
#include "foundation/env/timer.h"

namespace witan::agent {

using Records = std::vector<std::pair<std::string, Blob>>;

std::string encode_records(const Records& records);
// Errors: Corrupt, also for a later version.
Result<Records> decode_records(std::string_view bytes);

// The data directory of an agent. All references must outlive the objects that use it.
struct Directory {
  env::Loop& loop;
  env::Worker& worker;
  env::Disk& disk;
  std::string path;
};

class RecordFile {
 public:
  // `contents` is called at the start of each save.
  RecordFile(const Directory& directory, std::string_view name, Function<Records()> contents, Logger log);

  // Blocks. A missing file has no records. Errors: Io, Corrupt.
  Result<Records> read() const;
  // Saves within a second. A large file is saved less often, so that saving takes a small part of the disk.
  void changed();
  // Calls `done` when all changes so far are durable, within this call if they are already.
  void flush(Function<void(Result<>)> done);
  const std::string& path() const { return path_; }

 private:
  void save();
  void on_saved(const Result<size_t>& bytes);

  const Directory directory_;
  const std::string path_;
  Function<Records()> contents_;
  const Logger log_;
  bool changed_ = false;  // after the start of the last save
  bool saving_ = false;
  LastingWarning unsaved_{log_, "state_not_saved", LogLevel::Error};
  Instant next_save_;  // unless flush() asks for one
  std::vector<Function<void(Result<>)>> after_this_save_;
  std::vector<Function<void(Result<>)>> after_next_save_;
  env::Timer timer_;
  Guard guard_;
};

}  // namespace witan::agent
