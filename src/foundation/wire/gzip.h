// Gzip and Gunzip: compress and expand a stream of bytes with zlib (RFC 1952).
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "foundation/base/result.h"

struct z_stream_s;

namespace witan::wire {

class Gzip {
 public:
  static constexpr size_t kMemory = 256 << 10;  // bytes that zlib allocates for one stream

  Gzip();
  ~Gzip();

  // Returns the next compressed bytes, which may be none. No call may follow a call with `last`.
  std::string compress(std::string_view bytes, bool last);

 private:
  std::unique_ptr<z_stream_s> stream_;
};

class Gunzip {
 public:
  // `input` is the whole stream, of less than 4 GiB. It must outlive this object.
  explicit Gunzip(std::string_view input);
  ~Gunzip();

  // Appends at most `max_bytes` to `out`, from at most `max_bytes` of the input. Returns true at the end of the stream.
  // Error: Invalid, also for a stream that is cut off or followed by other bytes.
  Result<bool> expand(std::string& out, uint32_t max_bytes);

 private:
  std::string_view rest_;
  std::unique_ptr<z_stream_s> stream_;
};

// True if the value of an Accept-Encoding header allows gzip.
bool accepts_gzip(std::string_view header);

}  // namespace witan::wire
