// Reads an object as a file, in ranges of at most 8 MiB.
#pragma once

#include <memory>
#include <string>

#include "foundation/env/disk.h"
#include "program/buckets/bucket.h"

namespace witan::buckets {

// The file is read-only, and a read fails if the object was replaced meanwhile. `bucket` must outlive the file.
Result<std::unique_ptr<env::File>> open_object(Bucket& bucket, const std::string& key);

}  // namespace witan::buckets
