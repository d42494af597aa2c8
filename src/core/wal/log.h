// The durable log: entries and hard state in preallocated segments (core D1 to D4, docs/internals/formats/wal.md).
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "core/raft/types.h"
#include "core/wal/format.h"
#include "core/wal/log_index.h"
#include "core/wal/recovery.h"
#include "foundation/base/log.h"
#include "foundation/base/result.h"
#include "foundation/env/disk.h"

namespace witan::wal {

struct LogOptions {
  // Size of a new segment, at least 4096. A larger batch gets a larger segment.
  uint64_t segment_bytes = uint64_t{64} << 20;
  // Index of this member's newest snapshot, 0 if there is none. Log entries up to this index may be missing.
  raft::Index snapshot_index;
  // Whether the log may be missing. True for a new member only, because a member that lost its log has lost its vote.
  bool may_create = true;
  // A random number that makes the generations of new segments unpredictable, so that no client can store data that
  // looks like a record of the log.
  uint64_t seed = 0;
};

// Calls block; one thread at a time. After an error of append() or compact() the state of the disk is unknown. Every
// further call then returns the same error, and the process must end. A failed sync is never retried, because the
// kernel may have dropped the pages that it could not write.
class Log {
 public:
  struct Opened {
    std::unique_ptr<Log> log;
    raft::HardState hard_state;
    // Contiguous, up to the last index. Begins with the entry at snapshot_index if that entry still exists, otherwise
    // with the one after it. The term of the entry at snapshot_index tells whether the log agrees with the snapshot.
    std::vector<raft::Entry> entries;
    bool created = false;  // the log did not exist before
  };

  // Opens the log, and creates it and its directory if they are missing. `disk` must outlive the log. Everything
  // returned is on stable storage, even if the previous process did not sync it. Errors: Corrupt (damage before the
  // end, core D2: the message has file, offset and advice), Invalid (written by a newer program), Io.
  static Result<Opened> open(env::Disk& disk, const std::string& directory, const LogOptions& options, Logger logger);

  ~Log();
  Log(const Log&) = delete;
  Log& operator=(const Log&) = delete;

  // Writes all batches, in order, with one write and one sync. After a crash either all of them are there or none.
  // Requires (checked): contiguous entries, and cut_from at most the last index + 1 at that point.
  // Errors: Exhausted (more than 1 GiB at once; nothing is changed), Io.
  Result<> append(std::span<const Batch> batches);
  Result<> append(const Batch& batch) { return append(std::span(&batch, 1)); }

  // Returns entries [from, to], at most `max_bytes` of data but at least one entry. Requires: from <= to.
  // Errors: OutOfRange (some of the entries do not exist), Corrupt, Io.
  Result<std::vector<raft::Entry>> read(raft::Index from, raft::Index to, size_t max_bytes);

  // Drops entries up to and including `index`, because a durable snapshot replaces them. Only segments without any
  // other entry are deleted from disk. An index beyond the last entry restarts the log after that index.
  Result<> compact(raft::Index index);

  // False if the newest segment was deleted, moved or replaced, so that the next start would miss what is written.
  bool is_in_place();

  raft::Index first_index() const { return state_.index.first(); }  // last_index() + 1 if there are no entries
  raft::Index last_index() const { return state_.index.last(); }
  const raft::HardState& hard_state() const { return state_.hard_state; }
  uint64_t bytes() const;  // headers and records of all segments, without preallocated space
  size_t segments() const { return state_.segments.size(); }

 private:
  Log(env::Disk& disk, std::string directory, const LogOptions& options, Logger logger, LogState state);

  std::string path_of(const std::string& name) const { return directory_ + "/" + name; }
  Result<> failed(Error error);
  Result<> append_record(size_t total);
  Result<> write_zeros_behind(size_t total);
  Result<> rotate(size_t total);
  Result<std::unique_ptr<env::File>> make_spare(uint64_t size);
  void prepare_spare();
  Result<> drop_segment(const SegmentInfo& segment);
  Result<> read_span(const LogIndex::Span& span, raft::Index to, size_t& budget, std::vector<raft::Entry>& out);

  env::Disk& disk_;
  const std::string directory_;
  const LogOptions options_;
  Logger logger_;
  LogState state_;
  RecordBuilder builder_;
  std::unique_ptr<env::File> spare_;  // preallocated file kSpareName for the next segment; its contents are ignored
  uint64_t spare_size_ = 0;
  bool spare_recycled_ = false;  // the spare was a segment before
  uint64_t written_end_ = 0;     // the blocks of the newest segment are known to be written up to this offset
  bool spare_refused_ = false;   // preallocation failed; not tried again until the next segment begins
  std::optional<Error> failure_;
};

}  // namespace witan::wal
