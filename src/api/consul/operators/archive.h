// ArchiveWriter and ArchiveReader: the file of `consul snapshot` (docs/internals/formats/consul-snapshot.md). No I/O.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "foundation/base/digest.h"
#include "foundation/base/time.h"
#include "foundation/wire/gzip.h"

namespace witan::api::consul {

inline constexpr size_t kMaxArchiveBytes = size_t{64} << 20;
inline constexpr size_t kMaxStateBytes = size_t{256} << 20;  // before the compression
inline constexpr size_t kMaxArchiveRecords = 2'000'000;

// A key of the tree. The views refer to the data of the writer's caller, or of the reader.
struct ArchiveRecord {
  // A record may depend only on records of earlier kinds.
  enum class Kind : uint8_t { Node, Service, Check, Session, Entry, ConfigEntry, Query, Authority, Access };
  static constexpr size_t kKinds = 9;
  static constexpr Kind kLastKind = Kind::Query;  // of the kinds that are one key each; secrets.h has the others

  Kind kind = Kind::Node;
  std::string_view key;  // after prefix_of()
  std::string_view value;
  std::string_view attributes;  // of an entry; may be empty

  std::pair<Kind, std::string_view> order() const { return {kind, key}; }
  size_t bytes() const;  // in state.bin
  // True if the value is readable, and belongs to the key.
  bool is_valid() const;
};

std::string_view prefix_of(ArchiveRecord::Kind kind, std::string_view kv_root = {});

struct ArchiveMeta {
  std::string id;
  uint64_t index = 0;
  uint64_t term = 0;
  uint64_t size = 0;  // of state.bin
  uint64_t version = 1;
  uint64_t cluster = 0;  // 0 in a file of Consul, or of a release up to 0.4.0
};

class ArchiveWriter {
 public:
  // Requires that the record is valid and follows the previous record. Error: OutOfRange, above a limit.
  Result<> add(const ArchiveRecord& record);
  size_t memory() const { return records_.capacity() * sizeof(ArchiveRecord); }

  // Ends the records. Returns the number of calls of next() that the archive needs.
  size_t start(uint64_t index, uint64_t term, WallTime time, uint64_t cluster = 0);
  // Does a bounded amount of work, and returns the next bytes, which may be none. Error: OutOfRange, above a limit.
  Result<std::string> next();

 private:
  std::vector<ArchiveRecord> records_;
  size_t record_bytes_ = 0;
  std::string meta_;
  WallTime time_;
  size_t pieces_ = 0;  // calls of next() so far
  size_t next_record_ = 0;
  size_t written_ = 0;  // of record_bytes_
  size_t compressed_ = 0;
  Sha256 state_sum_;
  wire::Gzip gzip_;
};

class ArchiveReader {
 public:
  // Checksums: also accepts an archive of Consul, and reads no records.
  enum class Depth : uint8_t { Checksums, Records };

  explicit ArchiveReader(std::string archive, Depth depth = Depth::Records)
      : archive_(std::move(archive)), depth_(depth), gunzip_(archive_) {}

  // Does a bounded amount of work. Returns true when the whole archive is verified. Must not be called after true or an
  // error. Error: Invalid, with the cause and the remedy.
  Result<bool> step();
  size_t memory() const { return archive_.size() + tar_.capacity() + records_.capacity() * sizeof(ArchiveRecord); }

  // Both require that step() has returned true. The records are valid, and ascend by order().
  const ArchiveMeta& meta() const { return meta_; }
  const std::vector<ArchiveRecord>& records() const { return records_; }

 private:
  enum class Phase : uint8_t { Expand, Sum, Records };

  Result<> expand();
  Result<> find_files();
  Result<bool> verify_sums();
  Result<bool> read_records();

  const std::string archive_;
  const Depth depth_;
  wire::Gunzip gunzip_;
  Phase phase_ = Phase::Expand;
  std::string tar_;
  std::string_view meta_file_;  // these four are parts of tar_
  std::string_view state_file_;
  std::string_view sums_file_;
  std::string_view rest_;  // of state_file_, for the current phase
  Sha256 state_sum_;
  ArchiveMeta meta_;
  std::vector<ArchiveRecord> records_;
};

}  // namespace witan::api::consul
