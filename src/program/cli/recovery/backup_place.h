// The place of a backup or an archive: a path on this machine, or s3://BUCKET/PREFIX.
#pragma once

#include <memory>
#include <string>

#include "foundation/env/disk.h"
#include "program/buckets/settings.h"

namespace witan::cli {

using buckets::is_bucket_url;

// Returns the disk that has `path`. Errors: those of buckets::open_bucket_disk().
Result<std::unique_ptr<env::Disk>> disk_of(const std::string& path);
// False if `path` may be one file. An error of a bucket is returned, so that an outage is not called a missing file.
Result<bool> is_folder(env::Disk& disk, const std::string& path);

}  // namespace witan::cli
