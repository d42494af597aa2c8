// BytesBySender: a count of bytes for each sender, which all loops share.
#pragma once

#include <algorithm>
#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <string_view>

#include "foundation/base/crc32c.h"

namespace witan::env {

// The counts are a fixed array of atomics, so that no loop needs a lock. Two senders whose names have the same slot
// count as one sender, which happens to one pair in a thousand.
class BytesBySender {
 public:
  enum class Slot : uint16_t {};
  static Slot slot_of(std::string_view sender) { return static_cast<Slot>(crc32c(sender) % kSlots); }

  // These two return the new count.
  size_t add(Slot slot, size_t bytes) { return counts_[static_cast<size_t>(slot)] += bytes; }
  size_t subtract(Slot slot, size_t bytes) { return counts_[static_cast<size_t>(slot)] -= bytes; }

  size_t of(Slot slot) const { return counts_[static_cast<size_t>(slot)]; }
  // Visits all slots.
  size_t largest() const {
    size_t most = 0;
    for (const std::atomic<size_t>& count : counts_) most = std::max(most, count.load());
    return most;
  }

 private:
  static constexpr size_t kSlots = 1024;

  std::array<std::atomic<size_t>, kSlots> counts_{};
};

}  // namespace witan::env
