// A bucket as an env::Disk whose paths are URLs, for programs that write a file once and then rename it.
//
// A file whose name ends in ".part" is a local temporary file, and only such files can be created. Its renaming is the
// upload. So a reader never sees half a file, and rename() succeeds only after the object was read back. Without a
// lock, a missing permission to read gives only a warning, because a job for single backups needs no such permission.
// A folder exists if it has an object. One folder can be locked, which also proves the store (store_checks.h). Changes
// fail with Exists after the loss of the lock. Reads wait for the end of an outage, unless the disk has a lock.
#pragma once

#include <functional>
#include <memory>
#include <string>

#include "foundation/env/disk.h"
#include "program/buckets/settings.h"

namespace witan::buckets {

// Sends no request. `report` prints a warning or a line about a wait, on any thread. Errors: Invalid; Refused. The disk
// has the errors of Bucket.
Result<std::unique_ptr<env::Disk>> open_bucket_disk(const std::string& url, const Settings::Variables& variables,
                                                    std::function<void(const std::string&)> report);

}  // namespace witan::buckets
