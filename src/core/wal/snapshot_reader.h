// SnapshotReader reads the state from a snapshot file. SnapshotChunks reads the file itself, to send it.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "core/raft/types.h"
#include "core/wal/buffered_reader.h"
#include "foundation/base/blob.h"
#include "foundation/base/result.h"
#include "foundation/env/disk.h"

namespace witan::wal {

// Returns the bytes that SnapshotWriter::append() was given, in pieces of up to 1 MiB. Every piece is verified before
// it is returned. Calls block; one thread at a time. Takes a few MiB of memory, even if the file is damaged.
class SnapshotReader {
 public:
  // Reads the header. Errors: Corrupt, Invalid (a newer version), Io, with the path.
  static Result<std::unique_ptr<SnapshotReader>> open(std::string path, std::unique_ptr<env::File> file);
  ~SnapshotReader();

  const raft::SnapshotMeta& meta() const { return meta_; }
  uint64_t file_bytes() const { return size_; }
  // Returns the next piece; empty at the end, after the length and the checksum of the whole file were verified. Valid
  // until the next call. Errors: Corrupt, Io; afterwards the reader can only be destroyed.
  Result<std::string_view> next();
  // Checks the length and the footer of the file, but not the blocks.
  Result<> check_ends();

 private:
  struct Decompressor;
  SnapshotReader(std::string path, std::unique_ptr<env::File> file, uint64_t size);
  Result<> read_header();
  Result<std::string_view> read_block();
  Result<std::string_view> end();

  const std::string path_;
  std::unique_ptr<env::File> file_;
  const uint64_t size_;
  BufferedReader reader_;
  raft::SnapshotMeta meta_;
  std::unique_ptr<Decompressor> decompressor_;
  uint64_t offset_ = 0;
  uint64_t raw_bytes_ = 0;
  uint32_t crc_ = 0;  // of the file up to offset_
  bool ended_ = false;
};

// Reads the bytes of a snapshot file, to send them to a member that is behind. The receiver verifies them.
class SnapshotChunks {
 public:
  SnapshotChunks(std::string path, raft::SnapshotMeta meta, std::unique_ptr<env::File> file, uint64_t size)
      : path_(std::move(path)), meta_(std::move(meta)), file_(std::move(file)), size_(size) {}

  const raft::SnapshotMeta& meta() const { return meta_; }
  uint64_t size() const { return size_; }
  // Returns the bytes from `offset` on, at most `max_bytes`; empty at the end. A deleted file stays readable.
  // Errors: Io; Corrupt for the last piece of a damaged file, if all pieces were read in order.
  Result<Blob> read(uint64_t offset, size_t max_bytes);

 private:
  const std::string path_;
  const raft::SnapshotMeta meta_;
  std::unique_ptr<env::File> file_;
  const uint64_t size_;
  uint64_t summed_ = 0;  // the end of the pieces that were read in order
  uint32_t crc_ = 0;     // of these pieces, without the checksum in the file's last bytes
};

}  // namespace witan::wal
