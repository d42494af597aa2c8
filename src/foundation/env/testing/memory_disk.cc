#include "foundation/env/testing/memory_disk.h"

#include <utility>

#include <fmt/format.h>

#include "foundation/base/check.h"

namespace witan::env::testing {
namespace {

// Small, so that short writes already span several sectors.
constexpr size_t kSector = 32;
constexpr size_t kEveryByteUpTo = 400;
constexpr int kSectorSamples = 12;

bool lies_in(const std::string& path, const std::string& directory) {
  return path.starts_with(directory + "/") && path.find('/', directory.size() + 1) == std::string::npos;
}

}  // namespace

// ---- Files --------------------------------------------------------------------------------------

class MemoryDisk::Handle final : public File {
 public:
  Handle(MemoryDisk& disk, std::string path, InodeRef inode, bool writable)
      : disk_(disk), path_(std::move(path)), inode_(std::move(inode)), writable_(writable), epoch_(disk.epoch_) {}

  bool is_at(const std::string& path) override {
    const auto found = disk_.live_.find(path);
    return epoch_ != disk_.epoch_ || (found != disk_.live_.end() && found->second == inode_);
  }

  Result<size_t> read_at(uint64_t offset, std::span<char> out) override {
    const std::string& bytes = inode_->bytes();
    if (offset >= bytes.size()) return size_t{0};
    return bytes.copy(out.data(), out.size(), offset);
  }
  Result<> write_at(uint64_t offset, std::span<const std::string_view> pieces) override {
    std::string all;
    for (const std::string_view piece : pieces) all += piece;
    const bool grows = offset + all.size() > inode_->bytes().size();
    return change({.kind = Change::Kind::Write, .at = offset, .bytes = std::move(all)}, "write", grows);
  }
  Result<> sync() override {
    TRY(disk_.begin_operation("sync", path_, false));
    if (stale()) return {};
    if (inode_->pending.empty()) return {};
    ++disk_.durable_version_;
    for (const Change& change : inode_->pending) apply(inode_->durable, change);
    inode_->newest = std::exchange(inode_->pending, {});
    return {};
  }
  Result<> allocate(uint64_t size) override {
    if (size <= inode_->bytes().size()) return {};
    return change({.kind = Change::Kind::Resize, .at = size, .bytes = {}}, "allocate", true);
  }
  Result<> truncate(uint64_t size) override {
    return change({.kind = Change::Kind::Resize, .at = size, .bytes = {}}, "truncate", false);
  }
  Result<uint64_t> size() override { return inode_->bytes().size(); }

 private:
  bool stale() const { return epoch_ != disk_.epoch_; }
  Result<> change(Change change, std::string_view what, bool needs_space) {
    CHECK(writable_, "{} is open for reading only", path_);
    auto done = disk_.begin_operation(what, path_, needs_space);
    if (stale()) return done;
    if (inode_->borrowed != nullptr) inode_->live = *std::exchange(inode_->borrowed, nullptr);
    if (!done) {
      if (change.kind != Change::Kind::Write) return done;
      const std::optional<size_t> written = disk_.written_before_failure(change, inode_->live.size());
      if (!written) return done;
      change.bytes.resize(*written);
    }
    apply(inode_->live, change);
    inode_->pending.push_back(std::move(change));
    return done;
  }

  MemoryDisk& disk_;
  const std::string path_;
  const InodeRef inode_;
  const bool writable_;
  const uint64_t epoch_;
};

void MemoryDisk::apply(std::string& bytes, const Change& change) {
  if (change.kind == Change::Kind::Resize) return bytes.resize(change.at, '\0');
  if (bytes.size() < change.at + change.bytes.size()) bytes.resize(change.at + change.bytes.size(), '\0');
  bytes.replace(change.at, change.bytes.size(), change.bytes);
}

Result<std::unique_ptr<File>> MemoryDisk::open(const std::string& path, OpenMode mode) {
  const auto found = live_.find(path);
  if (mode == OpenMode::Create) {
    if (found != live_.end()) return fail(Code::Exists, path + " exists");
    TRY(begin_operation("create", path, true));
    auto inode = std::make_shared<Inode>();
    live_[path] = inode;
    pending_names_.push_back({.from = {}, .to = path, .file = inode});
    return std::make_unique<Handle>(*this, path, std::move(inode), true);
  }
  if (found == live_.end()) return fail(Code::NotFound, path + " does not exist");
  return std::make_unique<Handle>(*this, path, found->second, mode == OpenMode::ReadWrite);
}

// ---- Names --------------------------------------------------------------------------------------

void MemoryDisk::apply(Names& names, const NameChange& change) {
  if (!change.from.empty()) names.erase(change.from);
  if (!change.to.empty()) names[change.to] = change.file;
}

Result<std::vector<std::string>> MemoryDisk::list(const std::string& directory) {
  std::vector<std::string> names;
  const size_t begin = directory.size() + 1;
  for (const auto& [path, inode] : live_) {
    if (!path.starts_with(directory + "/")) continue;
    std::string name = path.substr(begin, path.find('/', begin) - begin);
    if (names.empty() || names.back() != name) names.push_back(std::move(name));
  }
  return names;
}

Result<> MemoryDisk::rename(const std::string& from, const std::string& to) {
  const auto found = live_.find(from);
  if (found == live_.end()) return fail(Code::NotFound, from + " does not exist");
  TRY(begin_operation("rename", from, false));
  const InodeRef inode = found->second;
  live_.erase(found);
  live_[to] = inode;
  pending_names_.push_back({.from = from, .to = to, .file = inode});
  return {};
}

Result<> MemoryDisk::remove(const std::string& path) {
  if (!live_.contains(path)) return fail(Code::NotFound, path + " does not exist");
  TRY(begin_operation("remove", path, false));
  live_.erase(path);
  pending_names_.push_back({.from = path, .to = {}, .file = nullptr});
  return {};
}

Result<> MemoryDisk::sync_directory(const std::string& directory) {
  TRY(begin_operation("sync directory", directory, false));
  ++durable_version_;
  std::erase_if(pending_names_, [&](const NameChange& change) {
    if (!lies_in(change.to.empty() ? change.from : change.to, directory)) return false;
    apply(durable_, change);
    return true;
  });
  return {};
}

class MemoryDisk::Lock final : public DirectoryLock {
 public:
  Lock(MemoryDisk& disk, std::string directory, uint64_t number)
      : disk_(disk), directory_(std::move(directory)), number_(number) {}
  ~Lock() override {
    const auto found = disk_.locks_.find(directory_);
    if (found != disk_.locks_.end() && found->second == number_) disk_.locks_.erase(found);
  }

 private:
  MemoryDisk& disk_;
  const std::string directory_;
  const uint64_t number_;
};

Result<std::unique_ptr<DirectoryLock>> MemoryDisk::lock(const std::string& directory) {
  if (locks_.contains(directory)) return fail(Code::Exists, directory + " is locked");
  locks_[directory] = ++last_lock_;
  return std::make_unique<Lock>(*this, directory, last_lock_);
}

// ---- Contents -----------------------------------------------------------------------------------

std::string& MemoryDisk::bytes(const std::string& path) {
  const auto found = live_.find(path);
  CHECK(found != live_.end(), "{} does not exist", path);
  return found->second->live;
}

std::vector<std::string> MemoryDisk::paths() const {
  std::vector<std::string> out;
  for (const auto& [path, inode] : live_) out.push_back(path);
  return out;
}

void MemoryDisk::put(const std::string& path, std::string bytes) {
  auto inode = std::make_shared<Inode>();
  inode->durable = bytes;
  inode->live = std::move(bytes);
  live_[path] = inode;
  durable_[path] = inode;
  ++durable_version_;
}

MemoryDisk MemoryDisk::copy() const {
  MemoryDisk out;
  for (const auto& [path, inode] : live_) out.put(path, inode->live);
  return out;
}

// ---- Faults -------------------------------------------------------------------------------------

void MemoryDisk::fail_at(uint64_t operation, bool forever, std::string reason) {
  fail_at_ = operation;
  fail_forever_ = forever;
  reason_ = std::move(reason);
}

Result<> MemoryDisk::begin_operation(std::string_view what, const std::string& path, bool /*needs_space*/) {
  const uint64_t number = operations_++;
  if (!fail_at_ || number < *fail_at_ || (number > *fail_at_ && !fail_forever_)) return {};
  return fail(Code::Io, fmt::format("cannot {} {}: {}", what, path, reason_));
}

std::optional<size_t> MemoryDisk::written_before_failure(const Change& write, size_t /*file_size*/) {
  return write.bytes.size() / 2;
}

// Returns the contents that one file may have after a power failure.
std::vector<std::string> MemoryDisk::versions(const Inode& inode, Rng& rng) {
  std::vector<std::string> out{inode.durable};
  std::string base = inode.durable;
  for (const Change& change : inode.pending) {
    const size_t size = change.bytes.size();
    const size_t step = size <= kEveryByteUpTo ? 1 : 8;
    for (size_t n = step; n < size; n += step) {  // only the beginning of the write
      out.push_back(base);
      apply(out.back(), {.kind = change.kind, .at = change.at, .bytes = change.bytes.substr(0, n)});
    }
    for (int i = 0; i < kSectorSamples && size > kSector; ++i) {  // only some of its sectors
      out.push_back(base);
      for (size_t at = 0; at < size; at += kSector) {
        if (rng.chance(1, 2)) continue;
        apply(out.back(), {.kind = change.kind, .at = change.at + at, .bytes = change.bytes.substr(at, kSector)});
      }
    }
    out.push_back(inode.durable);  // this change without the earlier ones
    apply(out.back(), change);
    apply(base, change);
    out.push_back(base);
  }
  return out;
}

void MemoryDisk::after_power_failure(Rng& rng, const std::function<void(MemoryDisk&)>& visit) const {
  CHECK(pending_names_.size() <= 6, "{} names are not synced", pending_names_.size());
  for (uint32_t chosen = 0; chosen < (1u << pending_names_.size()); ++chosen) {
    Names names = durable_;
    for (size_t i = 0; i < pending_names_.size(); ++i) {
      if (chosen >> i & 1) apply(names, pending_names_[i]);
    }
    MemoryDisk base;
    for (const auto& [path, inode] : names) base.put(path, inode->durable);
    visit(base);
    // One file is torn at a time. The others have their synced contents, or those that programs saw.
    for (const auto& [torn, inode] : names) {
      if (inode->pending.empty()) continue;
      for (const std::string& version : versions(*inode, rng)) {
        MemoryDisk disk;
        const bool others_live = rng.chance(1, 2);
        for (const auto& [path, other] : names) disk.put(path, others_live ? other->live : other->durable);
        disk.put(torn, version);
        visit(disk);
      }
    }
  }
}

}  // namespace witan::env::testing
