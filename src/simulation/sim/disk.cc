#include "simulation/sim/disk.h"

#include <algorithm>
#include <iterator>
#include <utility>
#include <vector>

#include <fmt/format.h>

namespace witan::sim {

Result<> Disk::begin_operation(std::string_view what, const std::string& path, bool needs_space) {
  TRY(MemoryDisk::begin_operation(what, path, needs_space));
  scheduler_.fold(operations());
  if (power_until_ && operations() >= *power_until_) {
    power_until_.reset();
    lose_power();
    dark_ = true;
    scheduler_.at(scheduler_.now(), std::move(on_power_lost_));
  }
  if (dark_) return fail(Code::Io, "the machine has no power");
  if (full_ && needs_space) return fail(Code::Io, fmt::format("cannot {} {}: no space left on device", what, path));
  return {};
}

// A failed write may have written a part of its data, but does not extend the file.
std::optional<size_t> Disk::written_before_failure(const Change& write, size_t file_size) {
  const size_t written = rng_.below(write.bytes.size() + 1);
  if (write.at + written > file_size) return std::nullopt;
  return written;
}

// ---- Faults -------------------------------------------------------------------------------------

// Applies a random subset of the write's sectors, or its beginning.
void Disk::tear(std::string& bytes, const Change& change) {
  ++torn_;
  if (change.bytes.empty()) return;
  if (rng_.chance(1, 2)) {
    const uint64_t size = rng_.below(change.bytes.size() + 1);
    return apply(bytes, {.kind = Change::Kind::Write, .at = change.at, .bytes = change.bytes.substr(0, size)});
  }
  const uint64_t sector = rng_.chance(1, 2) ? 512 : 32;
  for (uint64_t at = 0; at < change.bytes.size(); at += sector) {
    if (rng_.chance(1, 2)) continue;
    apply(bytes, {.kind = Change::Kind::Write, .at = change.at + at, .bytes = change.bytes.substr(at, sector)});
  }
}

std::string Disk::after_failure(const Inode& inode) {
  const uint64_t dice = rng_.below(4);
  if (dice == 0) return inode.durable;
  if (dice == 1) return inode.live;
  std::string bytes = inode.durable;
  for (const Change& change : inode.pending) {
    const uint64_t fate = rng_.below(3);
    if (fate == 0) continue;
    if (fate == 1 && change.kind == Change::Kind::Write) {
      tear(bytes, change);
    } else {
      apply(bytes, change);
    }
  }
  return bytes;
}

void Disk::lose_power() {
  ++durable_version_;
  Names names = durable_;
  const bool all_names = rng_.chance(1, 3);
  for (const NameChange& change : pending_names_) {
    if (!all_names && rng_.chance(1, 2)) continue;
    apply(names, change);
  }
  pending_names_.clear();
  live_.clear();
  durable_.clear();
  for (const auto& [path, inode] : names) {
    auto kept = std::make_shared<Inode>();
    kept->durable = after_failure(*inode);
    kept->live = kept->durable;
    kept->newest = inode->newest;
    std::ranges::copy(inode->pending, std::back_inserter(kept->newest));
    live_[path] = kept;
    durable_[path] = kept;
  }
  release_locks();
  power_until_.reset();
  dark_ = false;
  ++epoch_;
}

void Disk::lose_power_after(uint64_t count, Task then) {
  power_until_ = operations() + count;
  on_power_lost_ = std::move(then);
}

bool Disk::is_newest(const Inode& inode, uint64_t at) {
  return std::ranges::any_of(inode.newest, [at](const Change& change) {
    return change.kind == Change::Kind::Write && at >= change.at && at - change.at < change.bytes.size();
  });
}

std::optional<std::string> Disk::rot(std::string_view logs) {
  std::vector<std::string> paths;
  for (const auto& [path, inode] : durable_) {
    if (!inode->durable.empty() && inode->pending.empty()) paths.push_back(path);
  }
  if (paths.empty()) return std::nullopt;
  const std::string& path = paths[rng_.below(paths.size())];
  Inode& inode = *durable_[path];
  const uint64_t at = rng_.below(inode.durable.size());
  if (path.starts_with(logs) && is_newest(inode, at)) return std::nullopt;
  before_rot_ = durable_image(scheduler_);
  ++durable_version_;
  inode.durable[at] = static_cast<char>(inode.durable[at] ^ static_cast<char>(1 << rng_.below(8)));
  inode.live[at] = inode.durable[at];
  return path;
}

void Disk::wipe() {
  ++durable_version_;
  live_.clear();
  durable_.clear();
  pending_names_.clear();
  before_rot_.reset();
  ++epoch_;
}

void Disk::put_back(const Disk& copy) {
  wipe();
  for (const auto& [path, inode] : copy.durable_) put(path, inode->durable);
}

std::unique_ptr<Disk> Disk::durable_view(Scheduler& scheduler) const {
  auto view = std::make_unique<Disk>(scheduler, Rng(1));
  for (const auto& [path, inode] : durable_) {
    auto borrowing = std::make_shared<Inode>();
    borrowing->borrowed = &inode->durable;
    view->live_.emplace_hint(view->live_.end(), path, std::move(borrowing));
  }
  return view;
}

std::unique_ptr<Disk> Disk::durable_image(Scheduler& scheduler) const {
  auto image = std::make_unique<Disk>(scheduler, Rng(1));
  image->put_back(*this);
  return image;
}

}  // namespace witan::sim
