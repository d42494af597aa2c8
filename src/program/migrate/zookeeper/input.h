// Input: decodes ZooKeeper's serialization (jute: big-endian numbers, bytes with their length first) from memory or
// from a stream.
#pragma once

#include <cstdint>
#include <expected>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "foundation/base/result.h"

namespace witan::migrate::zookeeper {

// Maximum length of one string, buffer or record. ZooKeeper's own limit, jute.maxbuffer, is 1 MiB by default.
inline constexpr size_t kMaxField = size_t{128} << 20;

// A decoding error. `offset` is the position in the (uncompressed) file, `what` is a clause for a message.
struct Problem {
  uint64_t offset = 0;
  std::string what;
  Code code = Code::Corrupt;
};
template <class T = void>
using Decoded = std::expected<T, Problem>;

inline std::unexpected<Problem> problem(uint64_t offset, std::string what, Code code = Code::Corrupt) {
  return std::unexpected<Problem>(Problem{offset, std::move(what), code});
}

// A stream of bytes, read once and in order. Errors: Io, or Corrupt for data that cannot be decompressed. The message
// is a clause without the file's name.
class Source {
 public:
  virtual ~Source() = default;
  // Fills a part of `out` and returns its length: at least 1, and 0 only at the end. Requires that `out` is not empty.
  virtual Result<size_t> read(std::span<char> out) = 0;
};

// After the end or an impossible length, ok() is false and every read returns zero or nothing, so a decoder may read a
// whole record and check once. A returned view is valid until the next read.
class Input {
 public:
  // `offset` is the position of `bytes` in their file, for error messages.
  explicit Input(std::string_view bytes, uint64_t offset = 0) : window_(bytes), base_(offset) {}
  // `source` must outlive the Input. Memory is bounded by the size of one read plus `ahead`, even if a length in the
  // data is wrong.
  Input(Source& source, size_t ahead) : source_(&source), ahead_(ahead) {}
  Input(const Input&) = delete;
  Input& operator=(const Input&) = delete;

  bool boolean();
  int32_t int32();
  int64_t int64();
  std::optional<std::string_view> buffer();  // nothing for null (length -1)
  std::string_view string() { return buffer().value_or(std::string_view()); }
  std::string_view bytes(size_t n);  // n <= kMaxField
  // Up to n of the next bytes, without consuming them.
  std::string_view peek(size_t n);
  bool at_end() { return ok() && peek(1).empty() && ok(); }

  bool ok() const { return fault_ == Fault::None; }
  bool cut_short() const { return fault_ == Fault::End; }  // the only error is the end of the data
  Problem fault() const;                                   // requires !ok()
  void refuse(std::string what);                           // marks the last value as invalid
  uint64_t offset() const { return base_ + at_; }
  // Adler-32 of all bytes consumed so far.
  uint32_t checksum();

 private:
  enum class Fault : uint8_t { None, End, Bad };
  bool need(size_t n);
  void refill(size_t n);
  template <class T>
  T number();

  Source* source_ = nullptr;
  size_t ahead_ = 0;
  std::string buffer_;  // the memory of window_, if there is a source
  std::string_view window_;
  size_t at_ = 0;      // position in window_ of the next byte to read
  size_t summed_ = 0;  // position in window_ up to which sum_ is computed; <= at_
  uint64_t base_ = 0;  // position of window_ in the file
  uint32_t sum_ = 1;
  Fault fault_ = Fault::None;
  Problem problem_;
};

}  // namespace witan::migrate::zookeeper
