// A bucket as an env::Disk whose paths are URLs, for programs that write a file once and then rename it.
//
// A file whose name ends in ".part" is a local temporary file, and only such files can be created. Its renaming is the
// upload. So a reader never sees half a file, and rename() succeeds only after the acknowledgement of the store.
// A folder exists if it has an object. One folder can be locked, and changes fail with Exists after the loss of the
// lock.
#pragma once

#include <functional>
#include <memory>
#include <string>

#include "foundation/env/disk.h"
#include "program/buckets/settings.h"

namespace witan::buckets {

// Sends no request. `report` prints a line about a wait. Errors: Invalid; Refused. The disk has the errors of Bucket.
Result<std::unique_ptr<env::Disk>> open_bucket_disk(const std::string& url, const Settings::Variables& variables,
                                                    std::function<void(const std::string&)> report);

}  // namespace witan::buckets
