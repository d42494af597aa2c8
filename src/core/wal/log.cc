#include "core/wal/log.h"

#include <algorithm>
#include <array>
#include <utility>

#include <fmt/format.h>

#include "core/wal/buffered_reader.h"
#include "core/wal/errors.h"
#include "foundation/base/check.h"
#include "foundation/base/rng.h"

namespace witan::wal {
namespace {

constexpr uint64_t kSmallestSegment = 4096;
constexpr uint64_t kZerosAhead = uint64_t{256} << 10;  // about a millisecond of a disk with 250 MB/s
constexpr size_t kEntryReadAhead = size_t{256} << 10;

// Returns a generation that differs for every segment of a member and cannot be guessed without the seed.
uint64_t make_generation(uint64_t seed, uint64_t sequence) {
  Rng rng(seed ^ (sequence * 0x9e3779b97f4a7c15u));
  return rng.next() | 1;  // never 0, which preallocated space contains
}

// Checks that the entries of all batches are contiguous. Returns the last index after the batches.
raft::Index check_batches(std::span<const Batch> batches, raft::Index last) {
  for (const Batch& batch : batches) {
    if (batch.restart_after) last = *batch.restart_after;
    if (batch.cut_from) {
      CHECK(*batch.cut_from <= last + 1, "cut at {} of a log that ends at {}", *batch.cut_from, last);
      last = *batch.cut_from - 1;
    }
    for (const raft::Entry& entry : batch.entries) {
      CHECK(entry.index == last + 1, "entry {} after entry {}", entry.index, last);
      last = entry.index;
    }
  }
  return last;
}

}  // namespace

Result<Log::Opened> Log::open(env::Disk& disk, const std::string& directory, const LogOptions& options, Logger logger) {
  CHECK(options.segment_bytes >= kSmallestSegment, "segments of {} bytes", options.segment_bytes);
  TRY(disk.make_directory(directory));
  auto recovered = TRY(recover(disk, directory, options.snapshot_index, logger));
  LogState& state = recovered.state;
  const bool created = state.segments.empty();
  if (created && !options.may_create) return damaged(directory, 0, "the log is missing");
  if (created) state.index.restart(options.snapshot_index);
  if (state.index.last() < options.snapshot_index) {
    // A snapshot was received from the leader, and the process stopped before the log was restarted after it.
    state.index.restart(options.snapshot_index);
    state.restart_pending = true;
    recovered.entries.clear();
  }
  if (state.index.first() > options.snapshot_index + 1) {
    return damaged(directory, 0,
                   fmt::format("the log begins with entry {}, but the newest snapshot ends at {}", state.index.first(),
                               options.snapshot_index));
  }
  // The previous process may have written without syncing. Everything that open() returns must be durable.
  if (state.current != nullptr) {
    TRY(state.current->sync());
  }
  TRY(disk.sync_directory(directory));
  auto removed = disk.remove(directory + "/" + kSpareName);
  if (!removed && removed.error().code != Code::NotFound) return std::unexpected(removed.error());

  Opened opened;
  opened.hard_state = state.hard_state;
  opened.entries = std::move(recovered.entries);
  opened.created = created;
  opened.log.reset(new Log(disk, directory, options, std::move(logger), std::move(state)));
  if (created) {
    TRY(opened.log->rotate(0));
  }
  return opened;
}

Log::Log(env::Disk& disk, std::string directory, const LogOptions& options, Logger logger, LogState state)
    : disk_(disk), directory_(std::move(directory)), options_(options), logger_(std::move(logger)),
      state_(std::move(state)) {}

Log::~Log() = default;

Result<> Log::failed(Error error) {
  failure_ = std::move(error);
  return std::unexpected(*failure_);
}

uint64_t Log::bytes() const {
  uint64_t total = 0;
  for (const SegmentInfo& segment : state_.segments) total += segment.used;
  return total;
}

Result<> Log::append(std::span<const Batch> batches) {
  if (failure_) return std::unexpected(*failure_);
  check_batches(batches, state_.index.last());
  builder_.clear();
  Batch restart;
  if (state_.restart_pending) {
    restart.restart_after = state_.index.last();
    builder_.add(restart);
  }
  for (const Batch& batch : batches) {
    if (!batch.empty()) builder_.add(batch);
  }
  if (builder_.payload_size() == 0) return {};
  if (builder_.payload_size() > kMaxPayload) {
    return fail(Code::Exhausted, fmt::format("a batch of {} bytes is too large for the log", builder_.payload_size()));
  }
  if (auto written = append_record(builder_.total()); !written) return failed(written.error());

  SegmentInfo& segment = state_.segments.back();
  LogIndex::Place place{segment.sequence, segment.used, state_.restart_pending ? 1u : 0u};
  for (const Batch& batch : batches) {
    if (batch.empty()) continue;
    if (batch.hard_state) state_.hard_state = *batch.hard_state;
    if (batch.restart_after) state_.index.restart(*batch.restart_after);
    if (batch.cut_from) state_.index.cut(*batch.cut_from);
    state_.index.add(static_cast<uint32_t>(batch.entries.size()), place);
    ++place.part;
  }
  state_.restart_pending = false;
  segment.used += builder_.total();
  prepare_spare();
  return {};
}

bool Log::is_in_place() {
  if (state_.current == nullptr || state_.segments.empty()) return true;  // after an error
  return state_.current->is_at(path_of(segment_name(state_.segments.back().sequence)));
}

Result<> Log::append_record(size_t total) {
  if (state_.segments.back().used + total > state_.segments.back().size) {
    TRY(rotate(total));
  }
  const SegmentInfo& segment = state_.segments.back();
  const auto pieces = builder_.finish(segment.generation, state_.next_batch);
  TRY(state_.current->write_at(segment.used, pieces));
  TRY(write_zeros_behind(total));
  TRY(state_.current->sync());
  ++state_.next_batch;
  return {};
}

// The first write to a preallocated block changes the file's metadata, so its sync takes up to three times as long.
// Zeros behind a small record take that cost once for many later records. Larger records gain too little for the
// second write of their bytes.
Result<> Log::write_zeros_behind(size_t total) {
  static constexpr std::array<char, size_t{4} << 10> kZeros{};
  const SegmentInfo& segment = state_.segments.back();
  const uint64_t ahead = std::min(kZerosAhead, segment.size / 16);
  const uint64_t end = segment.used + total;
  if (end <= written_end_ || total > ahead / 4) return {};
  written_end_ = std::min(segment.size, end + ahead);
  std::vector<std::string_view> pieces;
  for (uint64_t at = end; at < written_end_; at += kZeros.size()) {
    pieces.emplace_back(kZeros.data(), std::min<uint64_t>(kZeros.size(), written_end_ - at));
  }
  return state_.current->write_at(end, pieces);
}

// Begins a new segment with room for a record of `total` bytes. The header is synced before the file is renamed, and
// the new name is durable before a record is written. So a named segment always has a complete header.
Result<> Log::rotate(size_t total) {
  const uint64_t size = std::max<uint64_t>(options_.segment_bytes, kSegmentHeaderSize + total);
  if (spare_ == nullptr) {
    auto made = TRY(make_spare(size));
    spare_ = std::move(made);
    spare_size_ = size;
  }
  if (spare_size_ < size) {
    TRY(spare_->allocate(size));
    spare_size_ = size;
  }
  const uint64_t sequence = state_.segments.empty() ? 1 : state_.segments.back().sequence + 1;
  const SegmentHeader header{.sequence = sequence,
                             .generation = make_generation(options_.seed, sequence),
                             .first_batch = state_.next_batch,
                             .first_index = state_.index.last() + 1,
                             .hard_state = state_.hard_state};
  const std::string bytes = encode(header);
  const std::array<std::string_view, 1> pieces{bytes};
  TRY(spare_->write_at(0, pieces));
  TRY(spare_->sync());
  TRY(disk_.rename(path_of(kSpareName), path_of(segment_name(sequence))));
  TRY(disk_.sync_directory(directory_));
  state_.current = std::move(spare_);
  spare_refused_ = false;
  written_end_ = std::exchange(spare_recycled_, false) ? spare_size_ : 0;
  state_.segments.push_back({sequence, header.generation, kSegmentHeaderSize, spare_size_});
  return {};
}

Result<std::unique_ptr<env::File>> Log::make_spare(uint64_t size) {
  const std::string path = path_of(kSpareName);
  // A failed attempt may have left the file.
  if (auto removed = disk_.remove(path); !removed && removed.error().code != Code::NotFound) {
    return std::unexpected(removed.error());
  }
  auto file = disk_.open(path, env::OpenMode::Create);
  if (!file) return file;
  TRY((*file)->allocate(size));
  TRY((*file)->sync());
  return file;
}

// Preallocates the next segment before it is needed. A failure is ignored, because a snapshot may free space before the
// current segment is full.
void Log::prepare_spare() {
  const SegmentInfo& segment = state_.segments.back();
  if (spare_ != nullptr || spare_refused_ || segment.used < segment.size / 2) return;
  auto made = make_spare(options_.segment_bytes);
  if (!made) {
    spare_refused_ = true;
    logger_.info("cannot preallocate the next segment of the log: {}", made.error().message);
    return;
  }
  spare_ = std::move(*made);
  spare_size_ = options_.segment_bytes;
}

Result<> Log::compact(raft::Index index) {
  if (failure_) return std::unexpected(*failure_);
  if (index > state_.index.last()) {
    state_.index.restart(index);
    state_.restart_pending = true;
  } else {
    state_.index.compact(index);
  }
  const uint64_t needed = state_.index.oldest_segment(state_.segments.back().sequence);
  while (state_.segments.front().sequence < needed) {
    if (auto dropped = drop_segment(state_.segments.front()); !dropped) return failed(dropped.error());
    state_.segments.erase(state_.segments.begin());
  }
  return {};
}

// Deletes the oldest segment, or keeps its file as the spare. The directory is synced for each segment, so that the
// remaining ones have no gap, and so that a recycled file has durably lost its old name before it is overwritten.
Result<> Log::drop_segment(const SegmentInfo& segment) {
  const std::string path = path_of(segment_name(segment.sequence));
  if (spare_ != nullptr || segment.size != options_.segment_bytes) {
    TRY(disk_.remove(path));
    return disk_.sync_directory(directory_);
  }
  TRY(disk_.rename(path, path_of(kSpareName)));
  TRY(disk_.sync_directory(directory_));
  auto file = TRY(disk_.open(path_of(kSpareName), env::OpenMode::ReadWrite));
  spare_ = std::move(file);
  spare_size_ = segment.size;
  spare_recycled_ = true;
  return {};
}

Result<std::vector<raft::Entry>> Log::read(raft::Index from, raft::Index to, size_t max_bytes) {
  if (failure_) return std::unexpected(*failure_);
  CHECK(from <= to, "entries [{}, {}]", from, to);
  if (from < first_index() || to > last_index()) {
    return fail(Code::OutOfRange,
                fmt::format("the log has entries {} to {}, not {} to {}", first_index(), last_index(), from, to));
  }
  std::vector<raft::Entry> out;
  size_t budget = max_bytes;
  for (raft::Index next = from; next <= to && (out.empty() || budget > 0); next = out.back().index + 1) {
    LogIndex::Span span = state_.index.find(next);
    span.first = next;
    TRY(read_span(span, std::min(to, span.last), budget, out));
  }
  return out;
}

// Appends entries [span.first, to] to `out` until the budget is used up, at least one if `out` is empty. Sets the
// budget to 0 if an entry did not fit.
Result<> Log::read_span(const LogIndex::Span& span, raft::Index to, size_t& budget, std::vector<raft::Entry>& out) {
  const auto segment = std::ranges::find(state_.segments, span.place.segment, &SegmentInfo::sequence);
  const std::string path = path_of(segment_name(span.place.segment));
  std::unique_ptr<env::File> opened;
  if (segment->sequence != state_.segments.back().sequence) {
    auto file = TRY(disk_.open(path, env::OpenMode::Read));
    opened = std::move(file);
  }
  BufferedReader contents(opened != nullptr ? *opened : *state_.current, segment->used, kEntryReadAhead);
  uint32_t skip = span.place.part;
  for (uint64_t offset = span.place.offset; offset < segment->used; skip = 0) {
    const auto record = TRY(read_record(contents, offset, segment->generation));
    if (!record) return damaged(path, offset, "the header or the checksum of a record is wrong");
    RecordReader reader(record->payload);
    Part part;
    EntryView entry;
    for (uint32_t number = 0; reader.next_part(part); ++number) {
      // From span.place on, indices only increase, up to span.last.
      while (number >= skip && reader.next_entry(entry)) {
        if (entry.index < span.first) continue;
        if (entry.index > to) return {};
        if (!out.empty() && entry.data.size() > budget) {
          budget = 0;
          return {};
        }
        out.push_back(entry.entry());
        budget -= std::min(budget, entry.data.size());
        if (entry.index == to) return {};
      }
    }
    if (!reader.ok()) return damaged(path, offset, fmt::format("batch {} has invalid contents", record->header.batch));
    offset += record->header.total();
  }
  return damaged(path, span.place.offset, fmt::format("entry {} is missing", span.first));
}

}  // namespace witan::wal
