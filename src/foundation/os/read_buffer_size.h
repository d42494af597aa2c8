// ReadBufferSize: selects the size of a connection's read buffer. An idle connection has a small buffer, because there
// may be many such connections.
#pragma once

#include <cstddef>

namespace witan::os {

class ReadBufferSize {
 public:
  static constexpr size_t kFirst = size_t{1} << 10;
  static constexpr size_t kSmall = size_t{4} << 10;
  static constexpr size_t kLarge = size_t{64} << 10;

  size_t value() const { return value_; }
  // A read returned `bytes`. If the read filled the buffer, the next buffer is larger. A large buffer stays until many
  // reads in a row are small.
  void on_read(size_t bytes) {
    constexpr int kSmallReadsToShrink = 64;
    if (bytes == value_) {
      value_ = value_ == kFirst ? kSmall : kLarge;
      small_reads_ = 0;
    } else if (value_ == kLarge && bytes <= kSmall && ++small_reads_ >= kSmallReadsToShrink) {
      value_ = kSmall;
      small_reads_ = 0;
    }
  }

 private:
  size_t value_ = kFirst;
  int small_reads_ = 0;
};

}  // namespace witan::os
