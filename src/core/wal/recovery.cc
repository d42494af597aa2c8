#include "core/wal/recovery.h"

#include <algorithm>
#include <charconv>
#include <utility>

#include <fmt/format.h>

#include "core/wal/errors.h"

namespace witan::wal {
namespace {

constexpr size_t kRecoveryReadAhead = size_t{1} << 20;
constexpr std::string_view kSuffix = ".log";
constexpr size_t kSequenceDigits = 16;
constexpr raft::Index kLastIndex(uint64_t{1} << 62);  // above every real index; sums with it do not overflow

// Reads the segments in order, oldest first.
class Recovery {
 public:
  Recovery(env::Disk& disk, const std::string& directory, raft::Index keep_from, const Logger& logger, Tail tail)
      : disk_(disk), directory_(directory), keep_from_(keep_from), logger_(logger), tail_(tail) {}

  Result<Recovered> run() {
    const auto names = TRY(disk_.list(directory_));
    std::vector<uint64_t> sequences;
    for (const std::string& name : names) {
      if (const auto sequence = parse_segment_name(name)) {
        sequences.push_back(*sequence);
      } else if (name != kSpareName) {
        logger_.info("{}/{} is not part of the log and is ignored", directory_, name);
      }
    }
    for (size_t i = 0; i < sequences.size(); ++i) {
      const std::string path = directory_ + "/" + segment_name(sequences[i]);
      if (i > 0 && sequences[i] != sequences[i - 1] + 1) {
        return damaged(directory_ + "/" + segment_name(sequences[i - 1] + 1), 0, "the segment is missing");
      }
      TRY(read_segment(path, sequences[i], i + 1 == sequences.size()));
    }
    return std::move(out_);
  }

 private:
  Result<> read_segment(const std::string& path, uint64_t sequence, bool last) {
    auto file = TRY(disk_.open(path, last ? env::OpenMode::ReadWrite : env::OpenMode::Read));
    const auto size = TRY(file->size());
    BufferedReader contents(*file, size, kRecoveryReadAhead);
    const auto bytes = TRY(contents.at(0, kSegmentHeaderSize));
    const auto header = decode_segment_header(bytes);
    if (!header) {
      return header.error().code == Code::Invalid ? too_new(path, header.error().message)
                                                  : damaged(path, 0, header.error().message);
    }
    TRY(begin_segment(path, sequence, *header));
    const auto end = TRY(read_records(path, *header, contents));
    out_.state.segments.push_back({sequence, header->generation, end, size});
    if (!last || tail_ == Tail::Growing) return {};
    // Only the last segment can end with a torn batch (core D2). For every other segment, the header of the next one
    // tells which batches there must be.
    TRY(check_tail(path, *header, contents, end));
    out_.state.current = std::move(file);
    return {};
  }

  Result<> begin_segment(const std::string& path, uint64_t sequence, const SegmentHeader& header) {
    LogState& state = out_.state;
    if (header.sequence != sequence) {
      return damaged(path, 0, fmt::format("its header belongs to segment {}", header.sequence));
    }
    if (header.first_index == raft::Index(0) || header.first_index > kLastIndex) {
      return damaged(path, 0, fmt::format("its first entry cannot be {}", header.first_index));
    }
    if (state.segments.empty()) {
      state.next_batch = header.first_batch;
      restart(header.first_index - 1);
    } else {
      const SegmentInfo& before = state.segments.back();
      if (header.first_batch != state.next_batch) {
        return damaged(directory_ + "/" + segment_name(before.sequence), before.used,
                       fmt::format("batch {} is missing: the next segment begins with batch {}", state.next_batch,
                                   header.first_batch));
      }
      // Only a restart after a snapshot leaves a gap between two segments.
      if (header.first_index > state.index.last() + 1) {
        restart(header.first_index - 1);
      } else if (header.first_index <= state.index.last()) {
        return damaged(path, 0, "its first index is not after the last one of the previous segment");
      }
    }
    state.hard_state = header.hard_state;
    return {};
  }

  // Reads records as long as they are valid and in order. Returns the offset after the last one.
  Result<uint64_t> read_records(const std::string& path, const SegmentHeader& segment, BufferedReader& contents) {
    uint64_t offset = kSegmentHeaderSize;
    for (;;) {
      const auto record = TRY(read_record(contents, offset, segment.generation));
      if (!record || record->header.batch != out_.state.next_batch) return offset;
      if (!apply(record->payload, segment.sequence, offset)) {
        return damaged(path, offset,
                       fmt::format("batch {} has a valid checksum but invalid contents", record->header.batch));
      }
      ++out_.state.next_batch;
      offset += record->header.total();
    }
  }

  // Applies a record to the state. Returns false if the record contradicts the earlier ones.
  bool apply(std::string_view payload, uint64_t sequence, uint64_t offset) {
    LogIndex& index = out_.state.index;
    RecordReader reader(payload);
    LogIndex::Place place{sequence, offset, 0};
    for (Part part; reader.next_part(part); ++place.part) {
      if (part.hard_state) out_.state.hard_state = *part.hard_state;
      if (part.restart_after) {
        if (*part.restart_after > kLastIndex) return false;
        restart(*part.restart_after);
      }
      if (part.cut_from) {
        if (*part.cut_from == raft::Index(0) || *part.cut_from > index.last() + 1) return false;
        index.cut(*part.cut_from);
        while (!out_.entries.empty() && out_.entries.back().index >= *part.cut_from) out_.entries.pop_back();
      }
      if (part.count > 0 && part.first_index != index.last() + 1) return false;
      EntryView entry;
      while (reader.next_entry(entry)) {
        if (entry.index >= keep_from_) out_.entries.push_back(entry.entry());
      }
      index.add(part.count, place);
    }
    return reader.ok();
  }

  void restart(raft::Index after) {
    out_.state.index.restart(after);
    out_.entries.clear();
  }

  // Checks what follows the last valid record: nothing, or the batch that was being written when the machine stopped. A
  // later record of the same segment proves that the invalid batch had been synced, and perhaps acknowledged.
  Result<> check_tail(const std::string& path, const SegmentHeader& segment, BufferedReader& contents, uint64_t tail) {
    char mark[8];
    set_fixed64(mark, segment.generation);
    bool torn = false;
    for (uint64_t at = tail; at + kRecordHeaderSize <= contents.size();) {
      const auto bytes = TRY(contents.at(at, kRecoveryReadAhead));
      if (bytes.size() < kRecordHeaderSize) break;
      const size_t last = (bytes.size() - kRecordHeaderSize) / kAlignment * kAlignment;
      for (size_t i = 0; i <= last; i += kAlignment) {
        if (std::memcmp(bytes.data() + i, mark, sizeof mark) != 0) continue;
        const auto header = decode_record_header(bytes.substr(i, kRecordHeaderSize));
        if (!header) continue;
        if (at + i == tail && header->batch == out_.state.next_batch) {
          torn = true;
          continue;
        }
        return damaged(path, tail,
                       fmt::format("batch {} cannot be read, but batch {} follows it at offset {}",
                                   out_.state.next_batch, header->batch, at + i));
      }
      at += last + kAlignment;
    }
    if (torn) {
      logger_.info("{}: batch {} at offset {} was not completely written before the last stop and is discarded", path,
                   out_.state.next_batch, tail);
    }
    return {};
  }

  env::Disk& disk_;
  const std::string& directory_;
  const raft::Index keep_from_;
  const Logger& logger_;
  const Tail tail_;
  Recovered out_;
};

}  // namespace

std::string segment_name(uint64_t sequence) { return fmt::format("{:016x}{}", sequence, kSuffix); }

std::optional<uint64_t> parse_segment_name(std::string_view name) {
  if (name.size() != kSequenceDigits + kSuffix.size() || !name.ends_with(kSuffix)) return std::nullopt;
  uint64_t sequence = 0;
  const char* const digits_end = name.data() + kSequenceDigits;
  const auto [end, error] = std::from_chars(name.data(), digits_end, sequence, 16);
  if (error != std::errc() || end != digits_end || segment_name(sequence) != name) return std::nullopt;
  return sequence;
}

Result<std::optional<Record>> read_record(BufferedReader& contents, uint64_t offset, uint64_t generation) {
  const auto head = TRY(contents.at(offset, kRecordHeaderSize));
  if (head.size() < kRecordHeaderSize) return std::nullopt;
  const auto header = decode_record_header(head);
  if (!header || header->generation != generation) return std::nullopt;
  const auto whole = TRY(contents.at(offset, header->total()));
  const auto payload = intact_payload(*header, whole);
  if (!payload) return std::nullopt;
  return Record{*header, *payload};
}

Result<Recovered> recover(env::Disk& disk, const std::string& directory, raft::Index keep_from, const Logger& logger,
                          Tail tail) {
  return Recovery(disk, directory, keep_from, logger, tail).run();
}

}  // namespace witan::wal
