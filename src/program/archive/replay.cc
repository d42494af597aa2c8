#include "program/archive/replay.h"

#include <fmt/format.h>
#include <algorithm>
#include <cstddef>
#include <span>
#include "core/store/stamp_lead.h"
#include "foundation/base/check.h"
#include "foundation/proto/etcd/archive.pb.h"
#include "program/archive/blocks.h"
#include "program/archive/full_backup.h"

namespace witan::archive {

namespace {

// Returns the index, revision or time of `point`, whichever is comparable with target.value.
int64_t coordinate_of(const Point& point, Target target) {
  switch (target.kind) {
    case Target::Kind::Index: return static_cast<int64_t>(point.index);
    case Target::Kind::Revision: return point.revision;
    case Target::Kind::Time: break;
  }
  return point.stamp.ms;
}

// True if the target may lie after `point`. For a time this includes an equal stamp, because further entries may have
// the same stamp, and the target is the last of them.
bool may_precede(const Point& point, Target target) {
  return target.kind == Target::Kind::Time ? point.stamp.ms <= target.value
                                           : coordinate_of(point, target) < target.value;
}

// Returns the clock of the member when the archiver began to copy a file of entries; nullopt if the file is unreadable.
// Error: Unavailable, for the outage of a bucket.
Result<std::optional<WallTime>> copy_time_of(const Folder& folder, const FileName& file) {
  std::optional<WallTime> time;
  const Result<FileEnd> read = read_blocks(folder, file, [&](std::string_view block) -> Result<> {
    witanpb::LogPage page;
    const bool is_valid = page.ParseFromArray(block.data(), static_cast<int>(block.size()));
    if (is_valid) time = WallTime{std::max<int64_t>(page.asked_ms(), 0)};
    return fail(Code::Refused, "only the first block is needed");
  });
  if (!read && read.error().code == Code::Unavailable) return read.error();
  return time;
}

// Applies files of entries to `store`, up to the index `limit`. Advances `found` with each entry until the target is
// reached, so that `found` ends as the index of the target.
struct EntryReplay {
  store::Store& store;
  Target target;
  uint64_t limit = 0;
  uint64_t& found;

  Result<> apply_page(std::string_view block) {
    witanpb::LogPage page;
    const bool is_valid = page.ParseFromArray(block.data(), static_cast<int>(block.size()));
    if (!is_valid) return fail(Code::Corrupt, "a block has no entries");
    uint64_t index = page.first();
    for (const std::string& command : page.commands()) {
      // A file may overlap the full backup or the previous file.
      if (index > store.applied_index() && index <= limit) TRY(apply(index, command));
      ++index;
    }
    // Completes the compactions that the entries have begun, which a server does in the background.
    while (store.compact_step(SIZE_MAX)) {
    }
    return {};
  }

  Result<> apply(uint64_t index, const std::string& bytes) {
    if (index != store.applied_index() + 1)
      return fail(Code::Corrupt, fmt::format("the entry before {} is missing", index));
    const bool was_before = may_precede(point_of(store), target);
    if (bytes.empty()) {  // an entry of Raft without a command for the store
      store.advance(index);
    } else {
      const store::Command command = TRY(store::decode(bytes));
      store.apply(index, command, false);
    }
    if (was_before && coordinate_of(point_of(store), target) <= target.value) found = index;
    return {};
  }

  Result<> apply_file(const Folder& folder, SequenceReader& reader, const FileName& file) {
    const FileEnd end = TRY(reader.read(file, [this](std::string_view block) { return apply_page(block); }));
    const bool stopped_inside_file = limit < file.end.index;
    if (stopped_inside_file || (point_of(store) == file.end && store.digest() == end.digest)) return {};
    return fail(Code::Corrupt, fmt::format("the entries of {} do not give the state that the cluster had",
                                           folder.path_of(file.text())));
  }
};

}  // namespace

Files Replayer::path_to(Target target) const {
  const auto full = std::find_if(files_.rbegin(), files_.rend(), [&](const FileName& file) {
    return file.kind == FileName::Kind::Full && coordinate_of(file.end, target) <= target.value;
  });
  if (full == files_.rend()) return {};
  Files path = {*full};
  for (const FileName& file : continuation_of(files_, *full)) {
    if (may_precede(path.back().end, target)) path.push_back(file);
  }
  return coordinate_of(path.back().end, target) >= target.value ? path : Files();
}

Result<> Replayer::check_age(Target target) const {
  if (!target.age_ms) return {};
  return TRY(stamp_lead(target, {target.value + *target.age_ms})).check_age({target.value}, *target.age_ms);
}

// An age refers to the real time, but the target is found by stamps. If the stamps were an hour ahead, "ten minutes
// ago" would select the state of 70 minutes ago. Two observations reveal such a lead:
//  1. The newest stamp is ahead of the present time.
//  2. A file was copied before the target time, but ends with a stamp after the target time.
// The files of case 2 need not be the first files after the target, because a file shows no lead while the clock itself
// is wrong. The search reads only the 1st, 2nd, 4th, 8th... file, because an archive can have 100,000 files.
Result<store::StampLead> Replayer::stamp_lead(Target target, WallTime now) const {
  store::StampLead lead;
  if (target.kind != Target::Kind::Time || files_.empty()) return lead;
  lead = lead.with(newest_of(files_).end.stamp, now);
  Files later = files_;
  std::erase_if(later, [&](const FileName& file) {
    return file.kind != FileName::Kind::Entries || may_precede(file.end, target);
  });
  for (size_t count = 1; count <= later.size(); count *= 2) {
    const FileName& file = later[count - 1];
    const std::optional<WallTime> copied = TRY(copy_time_of(folder_, file));
    if (!copied || copied->ms > target.value) continue;
    lead = lead.with(file.end.stamp, *copied);
  }
  return lead;
}

// Only the end of a file has a digest. So a first replay checks the whole last file and finds the index of the target,
// and a second replay stops at that index. A replay that meets a damaged file excludes the file, and the loop tries
// another path.
Result<std::unique_ptr<store::Store>> Replayer::restore(Target target) {
  TRY(check_age(target));
  for (Files path = path_to(target); !path.empty(); path = path_to(target)) {
    uint64_t found = 0;
    std::unique_ptr<store::Store> store = TRY(replay(path, target, UINT64_MAX, found));
    if (store != nullptr && store->applied_index() != found) {
      store.reset();  // so that only one state is in memory
      store = TRY(replay(path, target, found, found));
    }
    if (store != nullptr) return store;
  }
  return out_of_range_error(target);
}

Result<std::unique_ptr<store::Store>> Replayer::replay(const Files& path, Target target, uint64_t limit,
                                                       uint64_t& found) {
  CHECK(!path.empty());
  const FileName& full = path.front();
  const auto show = [&](uint64_t index) {
    progress_("replaying the archive", index - full.end.index, path.back().end.index - full.end.index);
  };
  show(full.end.index);
  Result<std::unique_ptr<store::Store>> store = load_full(folder_, full);
  if (!store) {
    TRY(exclude_file(full, store.error()));
    return nullptr;
  }
  found = full.end.index;
  EntryReplay entries{**store, target, limit, found};
  SequenceReader reader(folder_, path);
  for (const FileName& file : std::span(path).subspan(1)) {
    if (const Result<> applied = entries.apply_file(folder_, reader, file); !applied) {
      TRY(exclude_file(file, applied.error()));
      return nullptr;
    }
    show(file.end.index);
  }
  return store;
}

// A missing file is no damage if the retention has deleted the file. A new listing shows how far the retention has
// come.
Result<> Replayer::exclude_file(const FileName& file, const Error& error) {
  if (error.code != Code::Corrupt && error.code != Code::NotFound) return error;
  if (error.code == Code::NotFound && file.end.index >= retained_from_) TRY(list_again(file.history));
  if (error.code == Code::NotFound && file.end.index < retained_from_) {
    std::erase_if(files_, [this](const FileName& other) { return other.end.index < retained_from_; });
    return {};
  }
  damage_.push_back(error.message);
  std::erase(files_, file);
  return {};
}

Error Replayer::out_of_range_error(Target target) const {
  std::string before;
  std::string after;
  for (const Window& window : windows()) {
    if (coordinate_of(window.last, target) < target.value) {
      before = text_of(window.last);
    } else if (after.empty()) {
      after = text_of(window.first);
    }
  }
  std::string text = damage_.empty() ? "the archive does not cover this moment" : damage_.back();
  if (before.empty() && after.empty())
    return {Code::OutOfRange, text + "; it has no whole full backup, so use another copy"};
  text +=
      fmt::format("; nearest targets for --to: {}{}{}", before, before.empty() || after.empty() ? "" : " and ", after);
  return {Code::OutOfRange, text};
}

// A listing is not atomic. But the retention deletes a full backup before its entries, so the listing has all entries
// after a full backup that still exists afterwards.
Result<Files> Replayer::list_again(uint64_t history) {
  Files files = TRY(list_histories(folder_))[history];
  const auto oldest = std::ranges::find_if(files, [this](const FileName& file) {
    if (file.kind != FileName::Kind::Full) return false;
    const Result<uint64_t> bytes = size_of(folder_, file);
    // The outage of a bucket does not show that the file was deleted.
    return bytes || bytes.error().code == Code::Unavailable;
  });
  if (oldest != files.end()) retained_from_ = oldest->end.index;
  return files;
}

void Replayer::find_missing_files() {
  uint64_t reached = 0;
  for (const FileName& file : files_) {
    if (file.end.index < retained_from_) continue;
    if (file.kind != FileName::Kind::Full && reached != 0 && file.after > reached) {
      damage_.push_back(fmt::format("the files with the entries {} to {} of the history {:016x} are missing",
                                    reached + 1, file.after, file.history));
    }
    // Only the first full backup counts, because a later one does not replace the entries before it.
    if (file.kind != FileName::Kind::Full || reached == 0) reached = std::max(reached, file.end.index);
  }
}

// Verifies the files up to the newest one that is listed now. Starts again with a new listing if the retention deletes
// all listed full backups meanwhile.
Result<> Replayer::verify() {
  constexpr int kAttempts = 5;
  for (int attempt = 0; !files_.empty(); ++attempt) {
    if (attempt == kAttempts) {
      return fail(Code::Unavailable, "the archiver deletes the files faster than they are read: raise its --keep");
    }
    // A listing can miss a file that is added meanwhile, and show the next file. A second listing has both.
    const FileName newest = newest_of(files_);
    files_ = TRY(list_again(newest.history));
    std::erase_if(files_, [&](const FileName& file) { return file.end.index > newest.end.index; });
    find_missing_files();
    TRY(replay_all());
    const bool overtaken_by_retention = windows().empty() && damage_.empty() && retained_from_ != 0;
    if (!overtaken_by_retention) break;
    retained_from_ = 0;
    files_ = TRY(list_again(newest.history));
  }
  if (windows().empty()) damage_.emplace_back("there is no whole full backup");
  return {};
}

// The first pass verifies the checksums of all files, also outside the windows. The second pass verifies the digests.
Result<> Replayer::replay_all() {
  Files fulls;
  const Files all = files_;
  SequenceReader reader(folder_, all);
  for (size_t i = 0; i < all.size(); ++i) {
    progress_("reading the files", i, all.size());
    if (files_.empty() || all[i].after < files_.front().after) continue;  // exclude_file() has dropped the file
    const Result<FileEnd> read = reader.read(all[i], nullptr);
    if (!read) TRY(exclude_file(all[i], read.error()));
    if (read && all[i].kind == FileName::Kind::Full) fulls.push_back(all[i]);
  }
  for (size_t i = 0; i < fulls.size(); ++i) {
    Files path = continuation_of(files_, fulls[i]);
    if (i + 1 < fulls.size())
      std::erase_if(path, [&](const FileName& file) { return file.after >= fulls[i + 1].after; });
    path.insert(path.begin(), fulls[i]);
    uint64_t unused = 0;
    TRY(replay(path, Target(), UINT64_MAX, unused));
  }
  return {};
}

}  // namespace witan::archive
