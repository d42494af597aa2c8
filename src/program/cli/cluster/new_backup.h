// NewBackup: the file of a backup, an export or `consul snapshot save`, on this machine or in a bucket.
//
// The file gets its name only when it is complete. It replaces only an earlier state of the same cluster, in the same
// format. Any other backup stays under a new name, so that the hourly job of an emptied cluster cannot destroy the last
// copy of the data. A short text stays too, because other commands take the cluster file as their FILE.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "foundation/base/result.h"
#include "foundation/env/disk.h"
#include "foundation/os/files/part_file.h"
#include "program/cli/cluster/progress.h"

namespace witan::cli {

class NewBackup {
 public:
  // Errors: those of os::PartFile and of the bucket; Invalid for the name of a folder.
  Result<> create(const std::string& path);
  env::File& file() { return local_ ? local_->file() : *upload_; }
  // Requires that the caller has verified file(). Returns the new name of the former file, or an empty text if no file
  // was kept. Appends to `warnings` what the user must know about the former file.
  Result<std::string> publish(Progress& progress, std::vector<std::string>& warnings);

 private:
  // Gives file() its name in the bucket.
  Result<> upload(std::vector<std::string>& warnings);
  // For a bucket that denies the read of the former object. Error: Refused, if the listing has that object.
  Result<> check_name_is_free();
  // As publish(), but only saves the former file.
  Result<std::string> keep_former(std::vector<std::string>& warnings);
  // The same for a former file that is no backup.
  Result<std::string> keep_if_text(env::File& former, std::vector<std::string>& warnings);
  // Returns `wanted`, with a number if a file has that name.
  Result<std::string> unused_name(const std::string& wanted);
  // Copies an object or a file to the temporary file former_part().
  Result<std::unique_ptr<env::File>> download(env::File& object);
  std::string former_part() const { return path_ + ".former.part"; }

  std::string path_;
  std::unique_ptr<env::Disk> disk_;
  std::unique_ptr<os::PartFile> local_;  // null: upload_ is set
  std::unique_ptr<env::File> upload_;
  bool replaces_object_ = false;  // the former file is a backup that is not kept
};

// For the files that no command reads from a bucket. Error: Invalid.
Result<> require_local_path(const std::string& path);

// Writes each warning to standard error.
void print_warnings(const std::vector<std::string>& warnings);

}  // namespace witan::cli
