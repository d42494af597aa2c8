// LineFile: appends lines to a file on a thread of its own, so that a slow disk blocks no loop.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <string>

#include "foundation/base/lasting_warning.h"
#include "foundation/base/log.h"
#include "foundation/base/result.h"
#include "foundation/os/loop.h"

namespace witan::os {

// The file is opened again if it was renamed or deleted, so it may be rotated. Lines are not synced.
class LineFile {
 public:
  // Above this size of the waiting lines, further ones are dropped.
  static constexpr size_t kMaxWaitingBytes = size_t{16} << 20;
  // Returns the line that stands in the place of lost ones.
  using Gap = std::function<std::string(uint64_t lost)>;

  // Creates a missing file, which only its owner can read. Error: Io, with the path and the cause.
  static Result<std::unique_ptr<LineFile>> open(std::string path, Gap gap, Logger log);
  // Writes all waiting lines.
  ~LineFile();

  // From any thread. `line` has no line feed.
  void append(const std::string& line);

 private:
  LineFile(std::string path, Gap gap, Logger log);
  Result<> reopen_if_moved();
  void write_waiting();

  const std::string path_;
  const Gap gap_;
  const Logger log_;
  int descriptor_ = -1;
  // The last write has failed, perhaps within a line.
  LastingWarning failure_{log_, "audit_log_lost", LogLevel::Error};

  std::mutex mutex_;
  std::string waiting_;
  uint64_t waiting_lines_ = 0;
  uint64_t lost_ = 0;  // lines that were dropped or not written, and that no Gap has reported
  LoopThread thread_{"audit"};
};

}  // namespace witan::os
