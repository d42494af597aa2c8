// Encoding of snapshot files, on disk and between members (docs/internals/formats/snapshot-file.md). Does no I/O.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "core/raft/types.h"
#include "foundation/base/result.h"

namespace witan::wal {

inline constexpr uint32_t kSnapshotVersion = 1;
inline constexpr size_t kSnapshotPreambleSize = 16;  // magic, version, length of the meta
inline constexpr size_t kMaxMetaSize = size_t{1} << 20;
inline constexpr size_t kBlockHeaderSize = 12;
inline constexpr size_t kBlockSize = size_t{256} << 10;   // uncompressed size of a block when writing
inline constexpr size_t kMaxBlockSize = size_t{1} << 20;  // uncompressed size accepted when reading
inline constexpr size_t kMaxStoredSize = kMaxBlockSize + (size_t{64} << 10);  // compressed size accepted when reading
inline constexpr size_t kFooterSize = 28;

// Returns the beginning of a file: preamble, meta and checksum.
std::string encode_snapshot_header(const raft::SnapshotMeta& meta);
// Returns the size of that beginning from its first kSnapshotPreambleSize bytes. Errors: Corrupt, Invalid (a newer
// version).
Result<size_t> snapshot_header_size(std::string_view preamble);
Result<raft::SnapshotMeta> decode_snapshot_header(std::string_view header);

struct BlockHeader {
  uint32_t stored = 0;  // bytes that follow; 0 marks the footer
  uint32_t raw = 0;     // bytes after decompression
  uint32_t crc = 0;     // of the two fields above and the stored bytes
};
// Returns a block header with the checksum of `data`.
std::string encode_block_header(std::string_view data, size_t raw);
BlockHeader decode_block_header(std::string_view bytes);
bool block_intact(const BlockHeader& header, std::string_view data);

struct SnapshotFooter {
  uint64_t raw_bytes = 0;   // of all blocks
  uint64_t file_bytes = 0;  // footer included
  uint32_t crc = 0;         // of the whole file except these last four bytes
};
// `crc_before` is the checksum of the file up to the footer.
std::string encode_footer(uint64_t raw_bytes, uint64_t file_bytes, uint32_t crc_before);
// Errors: Corrupt.
Result<SnapshotFooter> decode_footer(std::string_view bytes);

// Returns the name of a file: "000000000000002a-0000000000000003.snap" for index 42 and term 3.
std::string snapshot_name(raft::Index index, raft::Term term);

}  // namespace witan::wal
