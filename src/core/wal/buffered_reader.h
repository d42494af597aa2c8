// BufferedReader: reads a file in large pieces, for callers that move forward through it.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "foundation/base/result.h"
#include "foundation/env/disk.h"

namespace witan::wal {

class BufferedReader {
 public:
  // `file` must outlive the reader. The reader reads `ahead` bytes at once, but nothing beyond `size`.
  BufferedReader(env::File& file, uint64_t size, size_t ahead) : file_(file), size_(size), ahead_(ahead) {}

  // Returns the bytes [offset, offset + n), fewer at the end. Valid until the next call. Takes less than n + `ahead`
  // bytes of memory, and not more than the file's size.
  Result<std::string_view> at(uint64_t offset, size_t n);
  uint64_t size() const { return size_; }

 private:
  env::File& file_;
  const uint64_t size_;
  const size_t ahead_;
  std::string buffer_;
  uint64_t start_ = 0;  // of buffer_ in the file
};

}  // namespace witan::wal
