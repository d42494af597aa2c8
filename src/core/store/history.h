// The log of changes in order of revision (core S1). Watches from the past read it; compaction removes its beginning.
#pragma once

#include <cstdint>
#include <deque>
#include <span>

#include "core/store/store.h"

namespace witan::store {

// Memory that a batch keeps allocated; the bound of event queues counts it (core F4).
size_t batch_bytes_of(const ChangeBatch& batch);
// Memory that one batch needs only because history is kept: the batch itself and the previous versions in it. Computed
// from sizes alone, so the number is equal on all members.
int64_t history_bytes_of(const ChangeBatch& batch);

// One batch for each revision from first() on. Revision 1, the empty store, has none. The revisions that a jump has
// skipped share the empty batch of the revision after them, so a loop over revisions must use next() or previous().
class History {
 public:
  struct Slot {
    ChangeBatchPtr batch;
    WallTime stamp;        // the largest stamp up to this revision; never decreases
    int64_t bytes_so_far;  // sum of history_bytes_of() over all batches up to this one, dropped ones included
  };

  // The oldest revision in the history; last() + 1 if the history is empty.
  Revision first() const { return first_; }
  Revision last() const { return last_; }
  // Requires first() <= revision <= last().
  const Slot& at(Revision revision) const { return slots_[place_of(revision)]; }
  // The first revision of the next batch, and the last one of the batch before. Same requirement as at().
  Revision next(Revision revision) const { return at(revision).batch->revision + 1; }
  Revision previous(Revision revision) const { return last_before(place_of(revision)); }

  // Requires batch->revision == last() + 1. `znode_bytes` is ZnodeHistory::bytes_at().
  void append(ChangeBatchPtr batch, WallTime stamp, int64_t znode_bytes = 0);
  // Sets the next revision of an empty history, for a store that is loaded from a snapshot.
  void start_at(Revision next) {
    first_ = next;
    last_ = next - 1;
  }
  // Appends one empty batch for all revisions up to `revision`. Requires revision > last().
  void skip_to(Revision revision, WallTime stamp);

  void drop_first();
  // Removes the previous values from the first batch, because they are compacted.
  void forget_before();

  // History bytes of the revisions above `revision`.
  int64_t bytes_after(Revision revision) const;
  int64_t bytes() const { return slots_.empty() ? 0 : slots_.back().bytes_so_far - dropped_bytes_; }
  // The newest revision in [low, last()] whose stamp is not after `stamp`; `low` if there is none.
  Revision as_of(WallTime stamp, Revision low) const;
  // The lowest revision in [low, last()] with bytes_after() <= bytes.
  Revision to_fit(int64_t bytes, Revision low) const;

  // See Store::history. Requires compacted <= from, from >= first() unless from is above last().
  HistorySlice slice(Revision from, Revision compacted, std::span<const KeyRange> ranges, size_t max_changes,
                     size_t max_bytes) const;

 private:
  // The position in slots_ of the batch of `revision`. Requires first() <= revision <= last() + 1.
  size_t place_of(Revision revision) const {
    const bool has_gaps = static_cast<size_t>(last_ + 1 - first_) != slots_.size();
    return has_gaps ? search(revision) : static_cast<size_t>(revision - first_);
  }
  size_t search(Revision revision) const;
  Revision last_before(size_t place) const { return place == 0 ? first_ - 1 : slots_[place - 1].batch->revision; }

  std::deque<Slot> slots_;
  Revision first_{2};
  Revision last_{1};
  int64_t dropped_bytes_ = 0;
};

}  // namespace witan::store
