// Reads the log's directory when a member starts (core D2). Changes nothing on disk.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "core/raft/types.h"
#include "core/wal/buffered_reader.h"
#include "core/wal/format.h"
#include "core/wal/log_index.h"
#include "foundation/base/log.h"
#include "foundation/base/result.h"
#include "foundation/env/disk.h"

namespace witan::wal {

inline constexpr const char* kSpareName = "spare";

// Convert between the sequence number of a segment (31) and the name of its file ("000000000000001f.log").
std::string segment_name(uint64_t sequence);
std::optional<uint64_t> parse_segment_name(std::string_view name);

struct Record {
  RecordHeader header;
  std::string_view payload;  // valid until the next read from the BufferedReader
};
// Reads the record at `offset` of a segment file. Returns nothing if there is no intact record of this generation.
Result<std::optional<Record>> read_record(BufferedReader& contents, uint64_t offset, uint64_t generation);

struct SegmentInfo {
  uint64_t sequence = 0;
  uint64_t generation = 0;
  uint64_t used = 0;  // bytes of the header and the records
  uint64_t size = 0;  // of the file
};

// State of an open log between two calls.
struct LogState {
  std::vector<SegmentInfo> segments;   // sorted by sequence, without gaps; records are appended to the last one
  std::unique_ptr<env::File> current;  // file of the last segment
  LogIndex index;
  raft::HardState hard_state;
  uint64_t next_batch = 1;
  bool restart_pending = false;  // the log continues after index.last(), and the next record must say so
};

struct Recovered {
  LogState state;                    // without segments if there is no log
  std::vector<raft::Entry> entries;  // from index `keep_from` on
};

// Growing: another process may append to the log, so records behind the first unreadable one prove no damage.
enum class Tail : uint8_t { Final, Growing };

// Reads all segments and checks them. Errors: as for Log::open().
Result<Recovered> recover(env::Disk& disk, const std::string& directory, raft::Index keep_from, const Logger& logger,
                          Tail tail = Tail::Final);

}  // namespace witan::wal
