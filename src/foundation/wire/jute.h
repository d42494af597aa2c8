// JuteReader and JuteWriter: Jute is the encoding of ZooKeeper's records. Numbers have a fixed width, most significant
// byte first. Strings and buffers are an int32 length and the bytes; the length -1 is null. Vectors are an int32 count
// and the items. There are no tags: a record is its fields, one after the other.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string_view>

#include "foundation/base/blob.h"
#include "foundation/base/chain.h"

namespace witan::wire {

// A string or a buffer. Nullopt is null, which differs from empty.
using JuteText = std::optional<std::string_view>;

// Reads the fields of a packet in order; returned views point into the packet. After a read past the end, or an
// impossible length, every read returns zero or nothing and ok() is false. So a decoder can read a whole record and
// check ok() once.
class JuteReader {
 public:
  explicit JuteReader(std::string_view bytes) : rest_(bytes) {}

  int32_t i32();
  int64_t i64();
  // Any byte but 0 is true, as in Java.
  bool boolean();
  // A string or a buffer.
  JuteText text();
  // A string or a buffer, where null means the same as empty.
  std::string_view text_or_empty() { return text().value_or(std::string_view()); }
  // A string or a buffer that must not be null.
  std::string_view required_text();
  // Reads the number of items of a vector. Each item takes at least `item_size` bytes, so a count that the rest of the
  // packet cannot hold is refused, and a count alone never makes the caller allocate memory. Nullopt is null. Any other
  // negative count means empty, as in Java.
  std::optional<uint32_t> count(size_t item_size);

  // Makes ok() false. For callers that have read a value which no record can have.
  void refuse();
  std::string_view rest() const { return rest_; }
  bool ok() const { return ok_; }

 private:
  bool need(size_t n);

  std::string_view rest_;
  bool ok_ = true;
};

// Appends fields to a chain. Small fields are collected in a buffer; large Blobs are shared, not copied. The chain is
// complete only after flush().
class JuteWriter {
 public:
  explicit JuteWriter(Chain& out) : out_(out) {}
  JuteWriter(const JuteWriter&) = delete;
  JuteWriter& operator=(const JuteWriter&) = delete;

  void i32(int32_t v);
  void i64(int64_t v);
  void boolean(bool v);
  void text(JuteText v);
  // A buffer; null if `v` is null.
  void blob(const Blob& v);
  void flush();

  // Bytes written so far, flushed or not.
  size_t written() const { return flushed_ + used_; }

  // Bytes that text() and blob() write for `v`.
  static size_t size_of(const JuteText& v) { return 4 + (v.has_value() ? v->size() : 0); }
  static size_t size_of(const Blob& v) { return 4 + v.size(); }

 private:
  // Returns space for `n` bytes. Requires: n <= kStaging.
  char* reserve(size_t n);
  void bytes(std::string_view v);

  static constexpr size_t kStaging = 256;  // enough for a reply's header, a small value and a Stat
  Chain& out_;
  std::array<char, kStaging> staging_;  // only the first used_ bytes are set
  size_t used_ = 0;
  size_t flushed_ = 0;
};

}  // namespace witan::wire
