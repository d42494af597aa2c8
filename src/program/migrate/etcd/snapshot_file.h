// A snapshot of etcd: a bbolt database, followed by its SHA-256.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>

#include "foundation/env/disk.h"
#include "program/migrate/etcd/bolt_reader.h"

namespace witan::migrate::etcd {

// Reports that `done` of `total` units of a stage are complete. A stage has a constant name, and may end below `total`.
using OnProgress = std::function<void(std::string_view stage, uint64_t done, uint64_t total)>;

struct SnapshotFile {
  BoltReader database;
  std::string checksum;  // the SHA-256 of the database
  std::string secret;    // another hash of it, which does not follow from the checksum
};

// With Checksum::Optional, a database without a checksum is accepted, such as the file member/snap/db.
enum class Checksum : uint8_t { Required, Optional };

// Reads the whole file once. `file` must outlive the result. Errors: Invalid for another kind of file; Corrupt, with
// the offset; Io.
Result<SnapshotFile> open_snapshot(env::File& file, Checksum checksum, const OnProgress& progress);

// Appends the checksum to a database of `size` bytes. Error: Io.
Result<> append_checksum(env::File& file, uint64_t size, const OnProgress& progress);

}  // namespace witan::migrate::etcd
