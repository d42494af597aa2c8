// Encoding of log segments: the segment header and the records (docs/internals/formats/wal.md). Does no I/O.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "core/raft/types.h"
#include "foundation/base/coding.h"
#include "foundation/base/planted.h"
#include "foundation/base/result.h"

namespace witan::wal {

inline constexpr uint32_t kLogVersion = 1;
inline constexpr size_t kSegmentHeaderSize = 96;
inline constexpr size_t kRecordHeaderSize = 32;
inline constexpr size_t kAlignment = 8;                 // of records within a segment
inline constexpr size_t kMaxPayload = size_t{1} << 30;  // of a record

inline constexpr size_t aligned(size_t n) { return (n + kAlignment - 1) / kAlignment * kAlignment; }

// Header of a segment. The header is synced before the segment file gets its name, so a named segment without a valid
// header is damaged, not unfinished.
struct SegmentHeader {
  uint64_t sequence = 0;       // 1, 2, 3, ... without gaps; also the name of the file
  uint64_t generation = 0;     // repeated in every record; old records in a recycled file have another one
  uint64_t first_batch = 0;    // number of the segment's first batch
  raft::Index first_index;     // the index after the last entry of the previous segment
  raft::HardState hard_state;  // when the segment began, so that older segments can be deleted

  friend bool operator==(const SegmentHeader&, const SegmentHeader&) = default;
};

std::string encode(const SegmentHeader& header);
// Errors: Corrupt (checksum, not a header at all), Invalid (a version this program does not know).
Result<SegmentHeader> decode_segment_header(std::string_view bytes);

// A record contains everything that one write and one sync have put on disk. `batch` is the number of the record.
struct RecordHeader {
  uint64_t generation = 0;
  uint64_t batch = 0;        // 1, 2, 3, ... through all segments, without gaps
  uint32_t size = 0;         // of the payload that follows, without the zeros that pad it to kAlignment
  uint32_t payload_crc = 0;  // padding included

  size_t total() const { return kRecordHeaderSize + aligned(size); }
};

// Requires: kRecordHeaderSize bytes. Returns nothing if the header's checksum is wrong.
std::optional<RecordHeader> decode_record_header(std::string_view bytes);

// Returns the payload of the record at the beginning of `record`. Returns nothing if bytes are missing or the payload's
// checksum is wrong.
std::optional<std::string_view> intact_payload(const RecordHeader& header, std::string_view record);

// One append to the log, with its parts in the order of effect: hard state, restart or cut, entries.
struct Batch {
  std::optional<raft::HardState> hard_state;
  // Deletes the entries from this index on. Requires: at most the last index + 1.
  std::optional<raft::Index> cut_from;
  // Contiguous; the first entry follows the last one that remains. The entries must outlive the append.
  std::span<const raft::Entry> entries;
  // A durable snapshot replaces the whole log, which continues after this index (raft::Persist::reset).
  std::optional<raft::Index> restart_after;

  bool empty() const {
    return (!hard_state || planted(Bug::VoteNotPersisted)) && !restart_after && !cut_from && entries.empty();
  }
};

// Encodes several batches as one record. The data of large entries is not copied, so all entries must live until
// clear().
class RecordBuilder {
 public:
  void clear();
  void add(const Batch& batch);
  size_t payload_size() const { return payload_size_; }
  size_t total() const { return kRecordHeaderSize + aligned(payload_size_); }
  // The record's bytes, valid until the builder changes. Requires: payload_size() <= kMaxPayload.
  std::span<const std::string_view> finish(uint64_t generation, uint64_t batch);

 private:
  // Either bytes of copied_ or the data of a large entry.
  struct Piece {
    const char* referred = nullptr;  // null: the piece is in copied_
    size_t offset = 0;
    size_t size = 0;
  };
  void close_run();
  void add_reference(std::string_view data);

  std::string copied_;
  size_t run_ = 0;  // start of the bytes in copied_ that are not in pieces_ yet
  std::vector<Piece> pieces_;
  std::vector<std::string_view> views_;
  size_t payload_size_ = 0;
};

// A decoded batch without its entries.
struct Part {
  std::optional<raft::HardState> hard_state;
  std::optional<raft::Index> restart_after;
  std::optional<raft::Index> cut_from;
  uint32_t count = 0;       // number of entries
  raft::Index first_index;  // index of the first entry
};

// A decoded entry whose data is still in the record's bytes.
struct EntryView {
  raft::Term term;
  raft::Index index;
  raft::EntryKind kind = raft::EntryKind::Command;
  bool null = false;
  std::string_view data;

  raft::Entry entry() const { return {term, index, kind, null ? Blob() : Blob(data)}; }
};

// Iterates over the parts of a record and their entries.
//   while (reader.next_part(part)) while (reader.next_entry(entry)) ...
//   if (!reader.ok()) damaged
class RecordReader {
 public:
  explicit RecordReader(std::string_view payload) : bytes_(payload) {}
  // Skips entries of the previous part that were not read.
  bool next_part(Part& part);
  bool next_entry(EntryView& entry);
  bool ok() const { return ok_ && bytes_.ok(); }

 private:
  ByteReader bytes_;
  uint32_t left_ = 0;  // entries left in this part
  raft::Index index_;  // index of the next entry
  bool ok_ = true;
};

}  // namespace witan::wal
