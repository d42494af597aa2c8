// Disk and File: the file operations of the modules that store data. Calls block, so they are made on a Worker, or
// before the loops start. After a crash, data written before the last successful sync() is complete; of later writes
// any part may be there, torn anywhere. A created, renamed or removed name survives a crash only after sync_directory()
// of its directory.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "foundation/base/result.h"

namespace witan::env {

// An open file. Errors: Io, with the path, the offset and the system's text in the message.
class File {
 public:
  virtual ~File() = default;
  // Reads up to out.size() bytes at `offset`; less only at the end of the file.
  virtual Result<size_t> read_at(uint64_t offset, std::span<char> out) = 0;
  // Writes all bytes of all pieces, in order, from `offset`.
  virtual Result<> write_at(uint64_t offset, std::span<const std::string_view> pieces) = 0;
  // Flushes everything written before to stable storage, and the file's size if it changed (fdatasync).
  virtual Result<> sync() = 0;
  // Allocates space so that the file has at least `size` bytes. Bytes that were never written read as zeros.
  virtual Result<> allocate(uint64_t size) = 0;
  virtual Result<> truncate(uint64_t size) = 0;
  virtual Result<uint64_t> size() = 0;
  // False only if `path` is known to lead to no file or to another one. An open file still takes writes after its
  // deletion, but no later process finds them.
  virtual bool is_at(const std::string& /*path*/) { return true; }
};

// Returns fewer bytes at the end of the file.
inline Result<std::string> read_up_to(File& file, uint64_t offset, size_t size) {
  std::string bytes(size, '\0');
  bytes.resize(TRY(file.read_at(offset, bytes)));
  return bytes;
}

enum class OpenMode : uint8_t {
  Read,       // must exist
  ReadWrite,  // must exist
  Create,     // must not exist
};

// An exclusive lock on a directory, released by the destructor. Until then neither another process nor another caller
// in this process can take the lock.
class DirectoryLock {
 public:
  virtual ~DirectoryLock() = default;
};

// The file system. Errors: NotFound or Exists if the name is missing or taken, otherwise Io.
class Disk {
 public:
  virtual ~Disk() = default;
  virtual Result<std::unique_ptr<File>> open(const std::string& path, OpenMode mode) = 0;
  virtual Result<> make_directory(const std::string& path) = 0;  // creates parents, too; succeeds if it exists
  virtual Result<std::vector<std::string>> list(const std::string& directory) = 0;  // sorted names
  virtual Result<> rename(const std::string& from, const std::string& to) = 0;      // replaces `to`
  virtual Result<> remove(const std::string& path) = 0;
  virtual Result<> sync_directory(const std::string& path) = 0;
  virtual Result<std::unique_ptr<DirectoryLock>> lock(const std::string& directory) = 0;  // Exists if it is locked
};

}  // namespace witan::env
