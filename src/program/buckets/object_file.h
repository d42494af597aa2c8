// Reads an object as a file, in ranges of at most 8 MiB.
#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include "foundation/env/disk.h"
#include "program/buckets/bucket.h"

namespace witan::buckets {

struct ObjectRange {
  bool has(uint64_t position) const { return position >= offset && position - offset < bytes.size(); }

  uint64_t offset = 0;
  std::string bytes;
  uint64_t object_size = 0;
  std::string etag;
};
// Returns the whole object if the store ignores ranges.
Result<ObjectRange> read_range(Bucket& bucket, const std::string& key, uint64_t offset, uint64_t length);

// The file is read-only, and a read fails if the object was replaced meanwhile. `bucket` must outlive the file.
Result<std::unique_ptr<env::File>> open_object(Bucket& bucket, const std::string& key);
// Loads about the first 2 MiB of a file of open_object(), so that their reads need no request.
Result<> preload_object(env::File& file);

}  // namespace witan::buckets
