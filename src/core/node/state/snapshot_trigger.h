// SnapshotTrigger: decides when the state machine writes a snapshot, and how much of the log before the snapshot can
// then be deleted (core D4).
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <deque>

namespace witan::node {

class SnapshotTrigger {
 public:
  // A snapshot is due after `entries`, or after `bytes` of them; 0 bytes: 64 MiB, or more for a large state.
  // `keep_entries` is the most that kept_entries() returns.
  SnapshotTrigger(uint64_t entries, uint64_t bytes, uint64_t keep_entries = 0)
      : max_entries_(entries), max_bytes_(bytes), keep_entries_(keep_entries) {}

  // An entry of this size was applied.
  void applied(size_t bytes) {
    ++entries_;
    bytes_ += bytes;
    newest_sizes_.push_front(bytes);
    if (newest_sizes_.size() > keep_entries_) newest_sizes_.pop_back();
  }
  // The next snapshot is due after any number of entries.
  void demand() { is_demanded_ = true; }
  // The entries so far are in a snapshot of a state that uses `state_bytes`.
  void reset(int64_t state_bytes) {
    entries_ = bytes_ = 0;
    is_demanded_ = false;
    state_bytes_ = static_cast<uint64_t>(state_bytes);
  }

  // `last_snapshot` is the size of the last snapshot, and `quota` the memory quota of the state; <= 0: none.
  bool due(uint64_t last_snapshot, int64_t quota) const {
    if (entries_ == 0) return false;
    if (is_demanded_) return true;
    return entries_ >= max_entries_ || bytes_ >= (max_bytes_ != 0 ? max_bytes_ : default_bytes(last_snapshot, quota));
  }

  // The number of the newest entries that stay in the log beside a snapshot, for members that are slightly behind. They
  // take no more bytes than the entries between two snapshots, so that large values cannot fill the disk.
  uint64_t kept_entries(uint64_t last_snapshot, int64_t quota) const {
    uint64_t room = default_bytes(last_snapshot, quota);
    for (size_t kept = 0; kept < newest_sizes_.size(); ++kept) {
      if (newest_sizes_[kept] >= room) return kept;
      room -= newest_sizes_[kept];
    }
    return keep_entries_;
  }

 private:
  // A start keeps all entries after the last snapshot in memory, beside the state, so the quota limits their size, too.
  // A snapshot costs CPU time by the size of the state, however small its compressed file is.
  uint64_t default_bytes(uint64_t last_snapshot, int64_t quota) const {
    constexpr uint64_t kLeast = uint64_t{64} << 20;
    const uint64_t most = quota > 0 ? std::max(kLeast, static_cast<uint64_t>(quota) / 4) : UINT64_MAX;
    return std::clamp(std::max(last_snapshot, state_bytes_ / 2), kLeast, most);
  }

  const uint64_t max_entries_;
  const uint64_t max_bytes_;
  const uint64_t keep_entries_;
  std::deque<size_t> newest_sizes_;  // of up to keep_entries_ entries, the newest first
  uint64_t entries_ = 0;             // since the last snapshot
  uint64_t bytes_ = 0;
  bool is_demanded_ = false;
  uint64_t state_bytes_ = 0;  // at the last snapshot
};

}  // namespace witan::node
