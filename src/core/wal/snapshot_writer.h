// SnapshotWriter writes a state into a snapshot file. SnapshotReceiver stores the snapshot file of another member.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "core/raft/types.h"
#include "foundation/base/result.h"
#include "foundation/env/disk.h"

namespace witan::wal {

// A file that gets its final name only when it is complete: temporary file, sync, rename, directory sync (core D3). The
// destructor deletes an unfinished file.
class UnfinishedFile {
 public:
  static Result<std::unique_ptr<UnfinishedFile>> make(env::Disk& disk, std::string directory, std::string name);
  ~UnfinishedFile();
  UnfinishedFile(const UnfinishedFile&) = delete;
  UnfinishedFile& operator=(const UnfinishedFile&) = delete;

  Result<> append(std::span<const std::string_view> pieces);
  // Gives the file its final name, durably.
  Result<> finish(const std::string& final_name);
  env::File& file() { return *file_; }
  uint64_t size() const { return size_; }

 private:
  UnfinishedFile(env::Disk& disk, std::string directory, std::string name, std::unique_ptr<env::File> file);

  env::Disk& disk_;
  const std::string directory_;
  const std::string path_;
  std::unique_ptr<env::File> file_;
  uint64_t size_ = 0;
  uint64_t unsynced_ = 0;
  bool finished_ = false;
};

// Writes a state as compressed blocks with checksums. Calls block; one thread at a time. After an error the writer can
// only be destroyed. The log and older snapshots are not affected.
class SnapshotWriter {
 public:
  static Result<std::unique_ptr<SnapshotWriter>> make(std::unique_ptr<UnfinishedFile> file,
                                                      const raft::SnapshotMeta& meta);
  ~SnapshotWriter();

  // Takes any number of bytes. Buffers less than two blocks.
  Result<> append(std::string_view bytes);
  // Completes the file and returns its size. The snapshot is then durable, and SnapshotFiles finds it. Called once.
  Result<uint64_t> finish();

 private:
  struct Compressor;
  SnapshotWriter(std::unique_ptr<UnfinishedFile> file, const raft::SnapshotMeta& meta);
  Result<> write(std::string_view first, std::string_view second);
  Result<> write_block(std::string_view raw);

  std::unique_ptr<UnfinishedFile> file_;
  const raft::Index index_;
  const raft::Term term_;
  std::unique_ptr<Compressor> compressor_;
  std::string block_;  // the beginning of the next block
  uint64_t raw_bytes_ = 0;
  uint32_t crc_ = 0;  // of the file so far
};

// Stores the snapshot file of another member piece by piece.
class SnapshotReceiver {
 public:
  SnapshotReceiver(std::unique_ptr<UnfinishedFile> file, raft::SnapshotMeta meta, uint64_t size);
  ~SnapshotReceiver();

  // Appends the next piece. Errors: Invalid (`offset` is not received(), or the announced size is exceeded), Io.
  Result<> append(uint64_t offset, std::string_view bytes);
  uint64_t received() const { return file_->size(); }
  // Verifies that the file is complete, intact and the announced snapshot. The snapshot is then durable, and
  // SnapshotFiles finds it. Called once. Errors: Invalid (not verified; the destructor deletes the file), Io.
  Result<> finish();

 private:
  Result<> check();

  std::unique_ptr<UnfinishedFile> file_;
  const raft::SnapshotMeta meta_;
  const uint64_t size_;
  uint32_t crc_ = 0;  // of the file so far, except its last four bytes
};

}  // namespace witan::wal
