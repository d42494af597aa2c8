// Machine: measures the process and its data directories, for metrics.
#pragma once

#include <cstdint>

#include "foundation/base/function.h"
#include "foundation/base/time.h"
#include "foundation/env/loop.h"

namespace witan::env {

// -1 means unknown.
struct MachineStats {
  int64_t open_files = -1;       // of this process
  int64_t max_files = -1;        // limit of open files
  int64_t log_bytes = -1;        // on disk
  int64_t snapshot_bytes = -1;   // on disk
  int64_t resident_bytes = -1;   // resident memory of this process
  int64_t virtual_bytes = -1;    // memory that this process has mapped
  int64_t processor_ms = -1;     // CPU time of this process, user and system
  WallTime started;              // 0 means unknown
  int64_t disk_free_bytes = -1;  // of the file system with the log
  int64_t disk_bytes = -1;
  int64_t free_inodes = -1;
};

class Machine {
 public:
  virtual ~Machine() = default;
  // Measures without blocking `home`, and calls `done` on `home` later. From any thread.
  virtual void measure(Loop& home, Function<void(MachineStats)> done) = 0;
};

}  // namespace witan::env
