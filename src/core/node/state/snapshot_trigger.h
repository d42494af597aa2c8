// SnapshotTrigger: decides when the state machine writes a snapshot. The log before the snapshot can then be deleted
// (core D4).
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>

namespace witan::node {

class SnapshotTrigger {
 public:
  // A snapshot is due after `entries`, or after `bytes` of them; 0 bytes: 64 MiB, or more for a large state.
  SnapshotTrigger(uint64_t entries, uint64_t bytes) : max_entries_(entries), max_bytes_(bytes) {}

  // An entry of this size was applied.
  void applied(size_t bytes) {
    ++entries_;
    bytes_ += bytes;
  }
  // The entries so far are in a snapshot of a state that uses `state_bytes`.
  void reset(int64_t state_bytes) {
    entries_ = bytes_ = 0;
    state_bytes_ = static_cast<uint64_t>(state_bytes);
  }

  // `last_snapshot` is the size of the last snapshot, and `quota` the memory quota of the state; <= 0: none.
  bool due(uint64_t last_snapshot, int64_t quota) const {
    if (entries_ == 0) return false;
    return entries_ >= max_entries_ || bytes_ >= (max_bytes_ != 0 ? max_bytes_ : default_bytes(last_snapshot, quota));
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
  uint64_t entries_ = 0;  // since the last snapshot
  uint64_t bytes_ = 0;
  uint64_t state_bytes_ = 0;  // at the last snapshot
};

}  // namespace witan::node
