// LogIndex: a sparse map from the index of an entry to its place in the log's files. Does no I/O.
#pragma once

#include <cstdint>
#include <vector>

#include "core/raft/types.h"

namespace witan::wal {

class LogIndex {
 public:
  // The place of the part of a record that an entry was written with.
  struct Place {
    uint64_t segment = 0;
    uint64_t offset = 0;  // of the record
    uint32_t part = 0;    // number of the part in the record; earlier parts may contain the same index, cut since
  };
  // Entries [first, last]. A reader that starts at `place` finds all of them.
  struct Span {
    raft::Index first;
    raft::Index last;
    Place place;
  };

  // first() == last() + 1 if there are no entries.
  raft::Index first() const { return first_; }
  raft::Index last() const { return last_; }

  // Removes all entries. The log continues after `after`.
  void restart(raft::Index after);
  // Removes entries from `from` on. Requires: from <= last() + 1.
  void cut(raft::Index from);
  // Removes entries up to and including `index`. Requires: index <= last().
  void compact(raft::Index index);
  // Adds entries [last() + 1, last() + count], which were written at `place`.
  void add(uint32_t count, const Place& place);

  // Requires: first() <= index <= last().
  const Span& find(raft::Index index) const;
  // The oldest segment that contains an entry, or `none` if there are no entries.
  uint64_t oldest_segment(uint64_t none) const { return spans_.empty() ? none : spans_.front().place.segment; }
  size_t memory() const { return spans_.capacity() * sizeof(Span); }

 private:
  raft::Index first_{1};
  raft::Index last_;
  // Contiguous and sorted by index. Spans are also sorted by segment and offset, because entries are written in order.
  std::vector<Span> spans_;
  bool extend_ = false;  // the last span may be extended, because nothing was cut since it began
};

}  // namespace witan::wal
