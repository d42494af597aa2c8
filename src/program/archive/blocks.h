// The frame of all files of an archive: compressed blocks with checksums, and optionally with authenticated encryption
// (docs/internals/formats/archive.md).
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include "core/store/store.h"
#include "foundation/base/function.h"
#include "program/archive/catalog.h"

namespace witan::archive {

// The last block of a file, which also ties the file to its name.
struct FileEnd {
  FileName name;
  store::Digest digest;      // of the state at name.end
  std::string last_entry{};  // identifies that entry in a file of entries
};

using TakeBlock = Function<Result<>(std::string_view)>;

// Errors of all functions: Io.
class BlockWriter {
 public:
  // Writes to the file `part`, whose earlier content is dropped. `folder` must outlive the writer.
  static Result<std::unique_ptr<BlockWriter>> create(const Folder& folder, std::string_view part);
  BlockWriter(const Folder& folder, std::string_view part) : folder_(folder), part_(part) {}
  // Removes the file, unless it is published.
  ~BlockWriter();
  BlockWriter(const BlockWriter&) = delete;
  BlockWriter& operator=(const BlockWriter&) = delete;

  Result<> add(std::string_view block);
  // Ends the file, reads it back into `take`, and gives it its name on stable storage. Further error: Corrupt.
  Result<> publish(const FileEnd& end, TakeBlock take = nullptr);

 private:
  // Compresses and encrypts a block, and writes it with its frame.
  Result<> write_block(char kind, std::string_view block);
  // Writes the bytes, and the checksum of the file so far.
  Result<> append_checked(std::string bytes);

  const Folder& folder_;
  const std::string part_;
  std::unique_ptr<env::File> file_;  // null after publish()
  std::string key_;                  // of this file; empty: no encryption
  uint64_t size_ = 0;
  uint64_t blocks_ = 0;
  uint32_t checksum_ = 0;
};

// Passes each block to `take`, which may be null, after its checks. Only the result shows that the file is complete and
// has its true name. Errors name the file: Corrupt; Refused, for a wrong key or a newer format; NotFound; Io; and those
// of `take`.
Result<FileEnd> read_blocks(const Folder& folder, const FileName& name, TakeBlock take);

// Reads many files faster than read_blocks() does, if the folder can read ahead.
class SequenceReader {
 public:
  // `folder` must outlive the reader.
  SequenceReader(const Folder& folder, const Files& files);
  // As read_blocks(). Requires the order of `files`, but the caller may skip files.
  Result<FileEnd> read(const FileName& name, TakeBlock take);

 private:
  const Folder& folder_;
  OpenFile open_;  // null: the folder cannot read ahead
};

}  // namespace witan::archive
