// Log: the log as consensus sees it, with the indices up to which it is durable, committed and applied. Does no I/O;
// the module wal writes.
#pragma once

#include <deque>
#include <optional>
#include <span>
#include <vector>

#include "core/raft/types.h"

namespace witan::raft {

// Size of an entry for windows and budgets: its data, and a constant for holding and sending it.
inline size_t cost(const Entry& entry) { return entry.data.size() + sizeof(Entry); }

// Two logs agree wherever their terms agree (thesis 3.5), so the terms of all entries stay in memory, even if the
// entries do not. Terms change rarely, so they are stored as runs.
class Log {
 public:
  // Creates a log that continues after `base`. The state machine already has everything up to `applied`. Requires:
  // entries contiguous, the first one at base + 1; base <= applied <= last; all entries durable.
  Log(Index base, Term base_term, std::vector<Entry> entries, Index applied);

  // base <= evicted <= min(applied, stable); applied <= delivered <= commit <= last; stable <= saved <= last
  Index base() const { return base_; }            // entries up to here are compacted
  Index evicted() const { return evicted_; }      // entries up to here are not in memory
  Index applied() const { return applied_; }      // the driver has applied entries up to here
  Index delivered() const { return delivered_; }  // take_committed() has returned entries up to here
  Index commit() const { return commit_; }
  Index stable() const { return stable_; }  // entries up to here are on this member's disk
  Index last() const { return evicted_ + entries_.size(); }
  Term last_term() const { return runs_.back().term; }
  size_t tail_bytes() const { return tail_bytes_; }

  // Nullopt unless base <= index <= last.
  std::optional<Term> term_at(Index index) const;
  bool matches(Index index, Term term) const { return term_at(index) == term; }
  // Thesis 3.6.1: true if a member whose log ends like this may become our leader.
  bool is_up_to_date(Index last, Term last_term) const;
  // Returns the largest index <= `index` whose term is <= `term`; base - 1 (or 0) if that entry is compacted.
  Index agreement_limit(Index index, Term term) const;

  // Requires: entry.index == last + 1, entry.term >= last_term.
  void append(Entry entry);
  // Drops entries at and after `from`. Requires: commit < from <= last.
  void cut(Index from);
  // Removes all entries. The log continues after a snapshot. Requires: index > commit.
  void reset(Index index, Term term);
  // A snapshot at `index` replaces the entries up to `index`; later entries stay. Requires: commit < index <= last.
  void skip_to(Index index);

  // Requires: index <= last. The commit index never decreases.
  void commit_to(Index index);
  // Returns the committed entries that were not returned before.
  std::vector<Entry> take_committed();
  bool has_committed() const { return delivered_ < commit_; }
  // Requires: index <= delivered. The applied index never decreases.
  void applied_to(Index index);
  // Marks entries up to `index` as durable. Requires: index <= saved, and none of these entries was cut since it was
  // written.
  void stable_to(Index index);

  // Entries that no Persist contains yet, and the index from which the disk must delete entries before writing them.
  struct Unsaved {
    std::optional<Index> cut_from;
    std::vector<Entry> entries;
  };
  bool has_unsaved() const { return saved_ < last() || cut_from_.has_value(); }
  Unsaved take_unsaved();

  // Returns entries from `from` on, at most `max_bytes` in total but at least one. Requires: evicted < from <= last.
  std::vector<Entry> slice(Index from, size_t max_bytes) const;
  const Entry& at(Index index) const;  // Requires: evicted < index <= last.

  // Removes entries up to `index`, as far as they are applied and durable.
  void compact(Index index);
  // Removes applied and durable entries from memory until at most `max_bytes` are left (core D4).
  void evict(size_t max_bytes);

 private:
  struct Run {
    Index first;  // entries from here to the next run have this term
    Term term;
  };

  void start_run(Index first, Term term);
  void drop_front();

  std::vector<Run> runs_;      // never empty; index and term strictly increase; the first run begins at base
  std::deque<Entry> entries_;  // (evicted, last]
  size_t tail_bytes_ = 0;
  Index base_;
  Index evicted_;
  Index applied_;
  Index delivered_;
  Index commit_;
  Index stable_;
  Index saved_;  // entries up to here were passed to a Persist
  std::optional<Index> cut_from_;
};

}  // namespace witan::raft
