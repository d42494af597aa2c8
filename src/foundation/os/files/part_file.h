// PartFile: a file that gets its name only when it is complete. Only its owner may read it.
// Unlike a ReplacedFile, it is written in pieces and never inherits wider rights, because backups are large and secret.
#pragma once

#include <memory>
#include <string>

#include "foundation/env/disk.h"
#include "foundation/os/disk.h"

namespace witan::os {

// Errors of all functions name the path.
class PartFile {
 public:
  // Creates PATH.PID.part. Further error: Invalid, if `path` is a directory or a device.
  static Result<std::unique_ptr<PartFile>> create(const std::string& path);
  // Creates a file without a name in the directory of `path`.
  static Result<std::unique_ptr<env::File>> create_scratch(const std::string& path);

  explicit PartFile(std::string path);
  // Removes the file, unless it has its name.
  ~PartFile();
  PartFile(const PartFile&) = delete;
  PartFile& operator=(const PartFile&) = delete;

  env::File& file() { return *file_; }
  // Syncs the file, and replaces an existing file of that name.
  Result<> publish();

 private:
  Disk disk_;
  const std::string path_;
  const std::string part_;
  std::unique_ptr<env::File> file_;
};

}  // namespace witan::os
