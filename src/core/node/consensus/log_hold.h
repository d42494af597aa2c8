// LogHold: decides how long the log keeps its entries for a member that is receiving a snapshot.
#pragma once

#include <cstdint>
#include <optional>

#include "foundation/base/time.h"

namespace witan::node {

// The receiver continues with the entries after the snapshot, so these entries should stay. But a receiver that takes
// the snapshot very slowly would let the log fill the sender's disk. The hold therefore ends when the transfer has
// delayed many cuts of the log for a long time. The transfer itself continues, and a newer snapshot follows.
class LogHold {
 public:
  // The log grows by up to the size of a snapshot between two cuts. A quiet cluster never reaches this count.
  static constexpr uint64_t kMaxCuts = 8;
  // A busy cluster reaches kMaxCuts within the time that a healthy transfer needs.
  static constexpr Duration kLeastTime = seconds(15 * 60);

  // The log is about to be cut. Returns true if the entries must stay.
  bool delay_cut(Instant now) {
    if (!first_cut_) first_cut_ = now;
    ++cuts_;
    return cuts_ <= kMaxCuts || now - *first_cut_ < kLeastTime;
  }

 private:
  std::optional<Instant> first_cut_;
  uint64_t cuts_ = 0;
};

}  // namespace witan::node
