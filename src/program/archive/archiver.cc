#include "program/archive/archiver.h"

#include <fmt/format.h>
#include <algorithm>
#include <cstdlib>
#include <vector>
#include "foundation/base/check.h"
#include "foundation/base/digest.h"
#include "foundation/proto/etcd/archive.pb.h"

namespace witan::archive {

namespace {

// Notes are rare, because each note is a log entry, and so adds a file to the archive even if the cluster is idle.
constexpr int64_t kNoteEvery_ms = 30'000;
// A full backup costs the cluster much, so the pause after a failure doubles, up to eight minutes.
constexpr int64_t kFirstRetry_ms = 500;
constexpr int kMostRetryDoublings = 10;

Result<witanpb::LogPage> parse_page(const std::string& bytes) {
  witanpb::LogPage page;
  const bool is_valid = page.ParseFromString(bytes);
  if (!is_valid || page.terms_size() != page.commands_size())
    return fail(Code::Unknown, "the server sent an invalid response");
  return page;
}

std::string hash_of_entry(const witanpb::LogPage& page, int position) {
  Sha256 sha;
  sha.update(fmt::format("{} ", page.terms(position)));
  sha.update(page.commands(position));
  const auto digest = sha.finish();
  return {digest.begin(), digest.end()};
}

}  // namespace

Result<> Archiver::check_keys() const {
  const auto histories = TRY(list_histories(folder_));
  const FileName* newest = nullptr;
  for (const auto& [history, files] : histories) {
    if (newest == nullptr || files.back().end.stamp > newest->end.stamp) newest = &files.back();
  }
  if (newest == nullptr) return {};
  const Result<FileEnd> read = read_blocks(folder_, *newest, nullptr);
  // A damaged file does not show whether the keys are right, and must not stop new backups.
  return read || read.error().code == Code::Corrupt ? Result<>() : read.error();
}

Result<> Archiver::follow() {
  is_current_ = false;
  FileEnd position = TRY(read_position());
  if (position.name.history == 0) {
    TRY(begin_history(0));
    position = TRY(read_position());
  }
  // The number was just set, so a member that still has no number belongs to another cluster.
  if (position.name.history == 0) return fail(Code::Unavailable, "the endpoints belong to different clusters");
  if (position.name.history != history()) TRY(resume(position));

  const CopyResult copied = TRY(copy_entries(position));
  is_current_ = copied == CopyResult::All;
  switch (copied) {
    case CopyResult::All: return note_progress();
    case CopyResult::LogCompacted: return record_gap(position);
    case CopyResult::LogDiverged: break;
  }
  TRY(begin_history(history()));
  return fail(Code::Unavailable, "the cluster has lost entries that the archive has, so a new history begins");
}

Result<FileEnd> Archiver::read_position() {
  const std::string answer = TRY(cluster_.read(0, 0));
  const witanpb::LogPage page = TRY(parse_page(answer));
  const witanpb::Position& applied = page.applied();
  now_ = {page.asked_ms()};
  const Point point{applied.index(), applied.revision(), {applied.stamp_ms()}};
  return FileEnd{{applied.history(), FileName::Kind::Entries, 0, point}, {applied.digest_high(), applied.digest_low()}};
}

Result<> Archiver::begin_history(uint64_t present) {
  return cluster_.note({.history = present, .new_history = rng_.next() | 1});  // 0 would mean no history
}

// Rebuilds the archiver's state from the folder. Copying continues after the newest file of entries or gap, or else
// after the newest full backup. If that file is damaged, copying starts at `position`, and a full backup is due.
Result<> Archiver::resume(const FileEnd& position) {
  auto histories = TRY(list_histories(folder_));
  const Files& files = histories[position.name.history];
  const FileName* last = nullptr;
  const FileName* full = nullptr;
  for (const FileName& file : files) {
    const FileName*& newest = file.kind == FileName::Kind::Full ? full : last;
    if (newest == nullptr || file.end.index >= newest->end.index) newest = &file;
  }
  if (last == nullptr) last = full;
  const Result<FileEnd> end = last == nullptr ? position : read_blocks(folder_, *last, nullptr);
  if (!end && end.error().code != Code::Corrupt) return end.error();
  if (!end) options_.report("damage", end.error().message);

  // The last step that can fail precedes the change of end_, so that follow() calls resume() again after an error.
  bool has_full = false;
  if (full != nullptr && end) has_full = TRY(is_intact(files, *full));
  end_ = end.value_or(position);
  first_index_ = last == nullptr ? position.name.end.index : last->end.index;
  full_.reset();
  if (has_full) set_full(*full);
  // If the files cannot restore the state at end(), only a full backup at or after end() completes the archive.
  const std::vector<Window> windows = windows_of(files);
  const bool is_covered = end && !windows.empty() && windows.back().last.index >= this->end().index;
  chain_start_ = is_covered ? 0 : this->end().index;
  last_note_at_ = {};
  const std::string_view others =
      histories.size() > 1 ? "; the files of other histories stay until you delete them" : "";
  options_.report("history", fmt::format("{} the history {:016x} at {}{}", last == nullptr ? "beginning" : "continuing",
                                         history(), text_of(this->end()), others));
  return {};
}

Result<bool> Archiver::is_intact(const Files& files, const FileName& full) const {
  Files needed = continuation_of(files, full);
  needed.push_back(full);
  SequenceReader reader(folder_, needed);
  for (const FileName& file : needed) {
    const Result<FileEnd> read = reader.read(file, nullptr);
    if (read) continue;
    if (read.error().code == Code::Unavailable) return read.error();
    options_.report("damage", read.error().message + "; a new full backup follows");
    return false;
  }
  return true;
}

void Archiver::set_full(const FileName& full) {
  full_ = full;
  const Result<uint64_t> bytes = size_of(folder_, full);
  full_bytes_ = bytes ? std::optional(*bytes) : std::nullopt;
}

Result<> Archiver::check_files() {
  if (!is_complete()) return {};
  const Files files = TRY(list_histories(folder_))[history()];
  const Files rest = continuation_of(files, *full_);
  const bool has_entries = (rest.empty() ? *full_ : rest.back()).end.index >= end().index;
  const Result<uint64_t> bytes = size_of(folder_, *full_);
  if (!bytes && bytes.error().code == Code::Unavailable) return bytes.error();
  if (bytes && !full_bytes_) full_bytes_ = *bytes;
  const bool has_full = bytes && *bytes == full_bytes_;
  if (has_entries && has_full) return {};
  options_.report("damage", fmt::format("files in {} were removed or cut; a new full backup follows", folder_.path));
  full_.reset();
  chain_start_ = end().index;  // a full backup that is under way may end before the missing files
  return {};
}

// A cluster whose disks were all rolled back keeps the number of its history, but writes other entries at the same
// indexes. To detect that, the copy overlaps the archive by one entry, whose hash must be unchanged.
Result<Archiver::CopyResult> Archiver::copy_entries(FileEnd position) {
  CHECK(position.name.history != 0);
  const uint64_t last = position.name.end.index;
  if (last < end().index) return CopyResult::LogDiverged;
  if (last == end().index) return position.digest == end_.digest ? CopyResult::All : CopyResult::LogDiverged;
  const auto writer = TRY(BlockWriter::create(folder_, "entries.part"));
  // Only a file of entries has the hash of its last entry, so there is no overlap after a full backup or a gap.
  for (uint64_t next = end().index + (end_.last_entry.empty() ? 1 : 0); next <= last;) {
    const std::string bytes = TRY(cluster_.read(next, last));
    const witanpb::LogPage page = TRY(parse_page(bytes));
    if (page.applied().history() != history() || page.applied().index() < last) {
      return fail(Code::Unavailable, "the cluster was replaced");
    }
    if (page.commands().empty()) return CopyResult::LogCompacted;
    if (next == end().index && hash_of_entry(page, 0) != end_.last_entry) return CopyResult::LogDiverged;
    TRY(writer->add(bytes));
    position.last_entry = hash_of_entry(page, page.commands_size() - 1);
    next += static_cast<uint64_t>(page.commands_size());
  }
  position.name.after = end().index;
  TRY(writer->publish(position));
  end_ = std::move(position);
  return CopyResult::All;
}

Result<> Archiver::record_gap(FileEnd position) {
  position.name.kind = FileName::Kind::Gap;
  position.name.after = end().index;
  const auto writer = TRY(BlockWriter::create(folder_, "entries.part"));
  TRY(writer->publish(position));
  options_.report(
      "gap",
      fmt::format("the member has deleted the entries after {}, so the archive has a gap until the next full backup",
                  text_of(end())));
  end_ = std::move(position);
  chain_start_ = end().index;
  return {};
}

// Reports only an archive that can be restored (core B8). std::abs() keeps a clock that was set back from stopping the
// notes.
Result<> Archiver::note_progress() {
  if (!is_complete() || std::abs(now_.ms - last_note_at_.ms) < kNoteEvery_ms) return {};
  TRY(check_files());
  if (!is_complete()) return {};
  TRY(cluster_.note({.history = history(), .covered_ms = now_.ms}));
  last_note_at_ = now_;
  return {};
}

bool Archiver::wants_full() const {
  const int64_t pause_ms = kFirstRetry_ms << std::min(full_failures_, kMostRetryDoublings);
  const bool is_backing_off = full_failures_ > 0 && std::abs(now_.ms - full_failed_at_.ms) < pause_ms;
  if (history() == 0 || is_backing_off) return false;
  return !full_ || !is_complete() || end().stamp.ms - full_->end.stamp.ms >= options_.full_every / milliseconds(1);
}

void Archiver::on_full(const Result<FileName>& full) {
  if (!full) {
    ++full_failures_;
    full_failed_at_ = now_;
    return;
  }
  full_failures_ = 0;
  if (full->history == history()) set_full(*full);
  options_.report("full", "wrote and verified a full backup of " + text_of(full->end));
}

}  // namespace witan::archive
