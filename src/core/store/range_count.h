// RangeCount: counts the keys that a range had at a revision, because etcd's `count` ignores `limit` (core S5).
//
// The index counts the present. For the past, step 1 narrows the range, and step 2 or 3 counts the rest:
//   1. An earlier page of the same list has left its count, so only the keys between the two pages are unknown.
//   2. The index counts every subtree in which no key was created or deleted since, and visits only the other leaves.
//   3. If there are many such leaves and the revision is recent, reverting the changes of the history costs less.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "core/store/types.h"

namespace witan::store {

struct State;

// The most recent counts of ranges, in at most 300 KiB. A count at a revision never changes.
class KnownCounts {
 public:
  struct Entry {
    KeyRange range;
    Revision at;
    int64_t count = 0;
  };

  // Replaces the oldest entry. Requires that the revision `at` is complete.
  void add(const KeyRangeView& range, Revision at, int64_t count);
  // The entries for the revision and the end of `range` whose beginnings are nearest to that of `range`; null: none.
  struct Nearest {
    const Entry* before = nullptr;
    const Entry* at_or_after = nullptr;
  };
  Nearest nearest(const KeyRangeView& range, Revision at) const;

 private:
  std::vector<Entry> entries_;
  size_t next_ = 0;
};

// If commands are applied between steps, the caller must hold a pin on `at`.
class RangeCount {
 public:
  // Does a bounded amount of work, which usually completes the count. `pending` is the batch of the running
  // transaction, or null.
  RangeCount(const State& state, const KeyRangeView& range, Revision at, const ChangeBatch* pending);

  // Subtracts the number of visited keys from `left`. Returns true when the count is complete.
  bool step(size_t& left);
  std::optional<int64_t> result() const { return rest_ ? std::nullopt : std::optional(count_); }

 private:
  // Starts from a known count, if that count leaves fewer keys to examine.
  void use_known_count(const KeyRangeView& range);
  // Completes the count if few changes have followed at_.
  void use_history(const ChangeBatch* pending);

  const State& state_;
  const Revision at_;
  // The result is count_ + sign_ * (the keys of rest_).
  int64_t count_ = 0;
  int64_t sign_ = 1;
  std::optional<KeyRange> rest_;
};

}  // namespace witan::store
