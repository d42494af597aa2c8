#include "program/archive/replay.h"

#include <fmt/format.h>
#include <algorithm>
#include <cstddef>
#include <span>
#include "foundation/proto/etcd/archive.pb.h"
#include "program/archive/blocks.h"
#include "program/archive/full_backup.h"

namespace witan::archive {

namespace {

int64_t measure_of(const Point& point, Target target) {
  switch (target.kind) {
    case Target::Kind::Index: return static_cast<int64_t>(point.index);
    case Target::Kind::Revision: return point.revision;
    case Target::Kind::Time: break;
  }
  return point.stamp.ms;
}

// Further entries may have the same stamp.
bool may_precede(const Point& point, Target target) {
  return target.kind == Target::Kind::Time ? point.stamp.ms <= target.value : measure_of(point, target) < target.value;
}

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
      if (index > store.applied_index() && index <= limit) TRY(apply(index, command));
      ++index;
    }
    while (store.compact_step(SIZE_MAX)) {
    }
    return {};
  }

  Result<> apply(uint64_t index, const std::string& bytes) {
    if (index != store.applied_index() + 1)
      return fail(Code::Corrupt, fmt::format("the entry before {} is missing", index));
    const bool was_before = may_precede(point_of(store), target);
    if (bytes.empty()) {
      store.advance(index);
    } else {
      const store::Command command = TRY(store::decode(bytes));
      store.apply(index, command, false);
    }
    if (was_before && measure_of(point_of(store), target) <= target.value) found = index;
    return {};
  }

  Result<> apply_file(const Folder& folder, const FileName& file) {
    const FileEnd end = TRY(read_blocks(folder, file, [this](std::string_view block) { return apply_page(block); }));
    if (limit < file.end.index || (point_of(store) == file.end && store.digest() == end.digest)) return {};
    return fail(Code::Corrupt, fmt::format("the entries of {} do not give the state that the cluster had",
                                           folder.path_of(file.text())));
  }
};

}  // namespace

Files Replayer::path_to(Target target) const {
  const auto full = std::find_if(files_.rbegin(), files_.rend(), [&](const FileName& file) {
    return file.kind == FileName::Kind::Full && measure_of(file.end, target) <= target.value;
  });
  if (full == files_.rend()) return {};
  Files path = {*full};
  for (const FileName& file : continuation_of(files_, *full)) {
    if (may_precede(path.back().end, target)) path.push_back(file);
  }
  return measure_of(path.back().end, target) >= target.value ? path : Files();
}

// Only the end of a file has a digest. So a first replay checks the whole last file, and a second one stops within it.
Result<std::unique_ptr<store::Store>> Replayer::restore(Target target) {
  for (Files path = path_to(target); !path.empty(); path = path_to(target)) {
    uint64_t found = 0;
    std::unique_ptr<store::Store> store = TRY(replay(path, target, UINT64_MAX, found));
    if (store != nullptr && store->applied_index() != found) {
      store.reset();
      store = TRY(replay(path, target, found, found));
    }
    if (store != nullptr) return store;
  }
  return unreachable(target);
}

Result<std::unique_ptr<store::Store>> Replayer::replay(const Files& path, Target target, uint64_t limit,
                                                       uint64_t& found) {
  const FileName& full = path.front();
  const auto show = [&](uint64_t index) {
    progress_("replaying the archive", index - full.end.index, path.back().end.index - full.end.index);
  };
  show(full.end.index);
  Result<std::unique_ptr<store::Store>> store = load_full(folder_, full);
  if (!store) {
    TRY(set_aside(full, store.error()));
    return nullptr;
  }
  found = full.end.index;
  EntryReplay entries{**store, target, limit, found};
  for (const FileName& file : std::span(path).subspan(1)) {
    if (const Result<> applied = entries.apply_file(folder_, file); !applied) {
      TRY(set_aside(file, applied.error()));
      return nullptr;
    }
    show(file.end.index);
  }
  return store;
}

Result<> Replayer::set_aside(const FileName& file, const Error& error) {
  if (error.code != Code::Corrupt && error.code != Code::NotFound) return error;
  damage_.push_back(error.message);
  std::erase(files_, file);
  return {};
}

Error Replayer::unreachable(Target target) const {
  std::string before;
  std::string after;
  for (const Window& window : windows()) {
    if (measure_of(window.last, target) < target.value) {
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

void Replayer::find_missing_files() {
  uint64_t reached = 0;
  for (const FileName& file : files_) {
    if (file.kind != FileName::Kind::Full && reached != 0 && file.after > reached) {
      damage_.push_back(fmt::format("the files with the entries {} to {} of the history {:016x} are missing",
                                    reached + 1, file.after, file.history));
    }
    if (file.kind != FileName::Kind::Full || reached == 0) reached = std::max(reached, file.end.index);
  }
}

Result<> Replayer::verify() {
  find_missing_files();
  Files fulls;
  const Files all = files_;
  for (size_t i = 0; i < all.size(); ++i) {
    progress_("reading the files", i, all.size());
    const Result<FileEnd> read = read_blocks(folder_, all[i], nullptr);
    if (!read) TRY(set_aside(all[i], read.error()));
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
  if (windows().empty()) damage_.emplace_back("there is no whole full backup");
  return {};
}

}  // namespace witan::archive
