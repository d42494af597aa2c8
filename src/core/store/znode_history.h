// ZnodeHistory: the earlier access lists, kinds and sequence numbers of znodes, which an undo needs (core U3).
#pragma once

#include <absl/container/btree_map.h>
#include <cstdint>
#include <deque>
#include <string_view>
#include <utility>
#include "core/store/types.h"
#include "core/store/znode_table.h"

namespace witan::store {

// A znode before the revision `until`, which changed its row or dropped its counter of children.
struct FormerZnode {
  Blob path;
  Revision until;
  ZnodeRow row;
  int64_t sequence = 0;  // Directory::created, if the counter was dropped
};

// Part of the history: apply never reads it, the digest omits it, and compaction removes its beginning.
class ZnodeHistory {
 public:
  // Requires that `until` does not fall. A second record of one path and revision can only raise the sequence.
  void add(FormerZnode record);
  // Removes the oldest record if no read at `revision` or later needs the record. Returns false otherwise.
  bool drop_one(Revision revision);

  // The row of the path at `revision`; null if the row has not changed since then.
  const ZnodeRow* row_at(std::string_view path, Revision revision) const;
  // The highest of the dropped counters of the path.
  int64_t highest_sequence(std::string_view path) const;
  // The memory of the records of one revision; equal on all members.
  int64_t bytes_at(Revision revision) const;

  // Records are numbered in the order of add(). Returns the number of the first record above `revision`.
  uint64_t first_after(Revision revision) const;
  const FormerZnode& at(uint64_t number) const { return records_[number - dropped_]; }
  Revision newest() const { return records_.empty() ? Revision(0) : records_.back().until; }

 private:
  std::deque<FormerZnode> records_;
  uint64_t dropped_ = 0;
  absl::btree_map<std::pair<std::string_view, Revision>, uint64_t> numbers_;  // the views refer to records_
};

}  // namespace witan::store
