// Disk: env::Disk on POSIX files.
#pragma once

#include "foundation/env/disk.h"

namespace witan::os {

// Files are created with mode 0600 and directories with 0700, because they contain secrets of all users. An error names
// the path, the offset and the system's text; for a full disk and other known causes it also says what to do.
// lock(directory) takes flock(2) on the file `directory`/lock and writes the process id into it; the file stays.
class Disk final : public env::Disk {
 public:
  Result<std::unique_ptr<env::File>> open(const std::string& path, env::OpenMode mode) override;
  Result<> make_directory(const std::string& path) override;
  Result<std::vector<std::string>> list(const std::string& directory) override;
  Result<> rename(const std::string& from, const std::string& to) override;
  Result<> remove(const std::string& path) override;
  Result<> sync_directory(const std::string& path) override;
  Result<std::unique_ptr<env::DirectoryLock>> lock(const std::string& path) override;
};

}  // namespace witan::os
