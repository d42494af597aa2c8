// ReadAhead: downloads the next files of a known list in parallel, while the caller reads the present file.
//
// An archive has thousands of small files, so the round trips determine the time of a restore. At most kFiles files are
// loaded ahead, and only the first 2 MiB of each, so the memory does not depend on the archive.
#pragma once

#include <cstddef>
#include <deque>
#include <future>
#include <memory>
#include <string>
#include <vector>

#include "foundation/env/disk.h"

namespace witan::buckets {

// Belongs to one thread. The destructor waits for the requests in progress.
class ReadAhead {
 public:
  static constexpr size_t kFiles = 16;

  // `disk` is a result of open_bucket_disk(), and must outlive this object and its files.
  ReadAhead(env::Disk& disk, std::vector<std::string> paths);

  // Requires the order of `paths`, but the caller may skip paths. Errors: those of the disk.
  Result<std::unique_ptr<env::File>> open(const std::string& path);

 private:
  void start_downloads();

  env::Disk& disk_;
  const std::vector<std::string> paths_;
  size_t next_ = 0;  // the first path that was neither opened nor skipped
  std::deque<std::future<Result<std::unique_ptr<env::File>>>> downloads_;  // of the paths from next_ on
};

}  // namespace witan::buckets
