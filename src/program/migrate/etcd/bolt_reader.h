// BoltReader: reads the buckets of a bbolt database in key order, with one page of each level in memory.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <string_view>

#include "foundation/env/disk.h"

namespace witan::migrate::etcd {

// The views are valid during the callback.
struct BoltEntry {
  std::string_view key;
  std::string_view value;
  uint64_t offset = 0;  // of the key in the file
  uint64_t read = 0;    // bytes of the bucket's pages that were read so far
};

// Returns Corrupt, with a message that begins with the offset.
std::unexpected<Error> damaged_at(uint64_t offset, std::string_view what);
// Whether the first 20 bytes of a file are those of a database.
bool is_bolt_database(std::string_view head);

// Errors of all functions: Corrupt, with the offset; Io. The work is linear in the size of the file, whatever its
// bytes.
class BoltReader {
 public:
  using Visit = std::function<Result<>(const BoltEntry&)>;

  // The database is in the first `size` bytes of `file`, which must outlive the reader.
  static Result<BoltReader> open(env::File& file, uint64_t size);

  bool has_bucket(std::string_view name) const { return buckets_.contains(name); }
  // Stops at the first error of `visit`, and returns it. A missing bucket has no entries.
  Result<> for_each(std::string_view bucket, const Visit& visit) const;
  uint64_t size() const { return pages_ * page_size_; }

 private:
  class Walk;
  struct Bucket {
    std::string value;
    uint64_t offset = 0;  // of `value`
  };

  explicit BoltReader(env::File& file) : file_(&file) {}

  env::File* file_;
  uint64_t page_size_ = 0;
  uint64_t pages_ = 0;
  std::map<std::string, Bucket, std::less<>> buckets_;
};

}  // namespace witan::migrate::etcd
