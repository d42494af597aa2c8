// Gzip: compresses a stream of bytes with zlib (RFC 1952).
#pragma once

#include <cstddef>
#include <memory>
#include <string>
#include <string_view>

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

// True if the value of an Accept-Encoding header allows gzip.
bool accepts_gzip(std::string_view header);

}  // namespace witan::wire
