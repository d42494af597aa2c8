// Snapshots: the state at an applied index as a stream of bytes (core S4). formats/snapshot.md specifies the format.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "core/store/store.h"
#include "foundation/base/result.h"

namespace witan::store {

// Writes the state at the moment of the encoder's construction, while the store continues to apply commands. Until the
// encoder is destroyed, it holds back physical compaction, and the tables keep the old content of rows that change. The
// rules for threads and lifetime are those of the Store's readers.
class SnapshotEncoder {
 public:
  explicit SnapshotEncoder(Store& store);
  ~SnapshotEncoder();
  SnapshotEncoder(const SnapshotEncoder&) = delete;
  SnapshotEncoder& operator=(const SnapshotEncoder&) = delete;

  uint64_t applied_index() const;
  // Computes the length of the stream without copying values, about `budget` other bytes per call. Returns true once
  // size() is known. The first call must precede next() and the next command that the store applies.
  bool measure(size_t budget);
  // Length of the whole stream. Requires that measure() has returned true.
  uint64_t size() const;
  // Appends about `budget` bytes to `out`: more if a row is larger, fewer or none if many keys have no version to
  // write. Returns false when the stream is complete; `out` then contains its last bytes.
  bool next(size_t budget, std::string& out);

 private:
  struct Progress;
  std::unique_ptr<Progress> progress_;
  std::unique_ptr<Progress> meter_;  // set while measure() runs
  std::optional<uint64_t> size_;
};

// Reads a snapshot. Memory is bounded by the bytes that were fed, because lengths in the stream reserve nothing.
// Damaged or hostile bytes give Corrupt, a newer format Refused; both messages contain the offset.
class SnapshotDecoder {
 public:
  SnapshotDecoder();
  ~SnapshotDecoder();
  SnapshotDecoder(const SnapshotDecoder&) = delete;
  SnapshotDecoder& operator=(const SnapshotDecoder&) = delete;

  // Reads the next bytes of the stream, which may be split at any position. After a failure every further call returns
  // the same error.
  Result<> feed(std::string_view bytes);
  // Checks counts, checksum and digest of the stream and returns the store. Call once, at the end.
  Result<std::unique_ptr<Store>> finish();

 private:
  struct Progress;
  std::unique_ptr<Progress> progress_;
};

}  // namespace witan::store
