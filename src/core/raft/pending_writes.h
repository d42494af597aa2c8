// PendingWrites: the writes to disk that are not known to be complete, and what their completion makes durable.
#pragma once

#include <cstdint>
#include <deque>
#include <optional>

#include "core/raft/raft.h"
#include "core/raft/types.h"

namespace witan::raft {

class PendingWrites {
 public:
  // `recovered` was read from the disk.
  explicit PendingWrites(const HardState& recovered) : term_(recovered.term), vote_(recovered.vote) {}

  // Begins a write, after which the disk has this term and vote, and the log up to `last`.
  PersistId begin(Term term, MemberId vote, Index last);
  // The entries after `last` were replaced. The completion of an earlier write says nothing about the entries that
  // replace the written ones (the ABA race).
  void cut_after(Index last);
  // The write `id` and all earlier ones are complete. Returns the index up to which the log is durable; nullopt: no
  // such write is pending.
  std::optional<Index> complete(const PersistId& id);

  // True if this term and vote are certainly on disk.
  bool is_durable(Term term, MemberId vote) const { return term_ == term && vote_ == vote; }

 private:
  struct Write {
    PersistId id;
    Index durable;  // <= id.last; lowered by each later cut
    MemberId vote;
  };

  uint64_t last_number_ = 0;
  std::deque<Write> writes_;  // sorted by id.number
  Term term_;                 // on disk
  MemberId vote_;
};

}  // namespace witan::raft
