// Truth: the committed history of a simulated world. It records what each revision changed and when the first member
// applied it. Members may lag, restart or lose data, but the truth is only appended to.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "foundation/base/time.h"
#include "simulation/verify/kv.h"

namespace witan::verify {

class Truth {
 public:
  // Appends a revision that a first member applied at `when`. Requires revision == revision() + 1, at least one change,
  // and instants that never decrease. The changes are recorded as the members reported them; check_linearizability()
  // checks whether they are consistent.
  void append(int64_t revision, std::vector<Change> changes, Instant when);
  // Records that a first member applied the compaction of history below `revision` at `when`. The truth itself keeps
  // all history. Requires ascending revisions and instants that never decrease.
  void compact(int64_t revision, Instant when);

  // The latest revision; 1 for an empty store.
  int64_t revision() const { return 1 + static_cast<int64_t>(entries_.size()); }
  bool has(int64_t revision) const { return revision >= 1 && revision <= this->revision(); }
  // The latest revision that any member had applied by `now`.
  int64_t revision_by(Instant now) const;
  // The largest revision compacted by `now`; 0 when none.
  int64_t compacted_by(Instant now) const;

  // Changes of the revision; empty for revision 1. Requires has(revision).
  const std::vector<Change>& changes(int64_t revision) const;
  // When a first member applied the revision; the smallest instant for revision 1. Requires has(revision).
  Instant when(int64_t revision) const;

  // The first revision above `above` that changed a key of the range (see in_range()); 0 if there is none.
  int64_t next_change(std::string_view begin, std::string_view end, int64_t above) const;

  // State of the key at the revision; none if the key did not exist. Requires has(revision).
  std::optional<Version> at(const std::string& key, int64_t revision) const;
  // All keys of the range (see in_range()) at the revision, in key order. Requires has(revision).
  std::vector<KeyVersion> range(const std::string& begin, std::string_view end, int64_t revision) const;

 private:
  struct Entry {
    std::vector<Change> changes;
    Instant when;
  };
  struct Mark {
    int64_t revision = 0;
    std::optional<Version> version;  // none: deleted
  };

  static const Version* find(const std::vector<Mark>& marks, int64_t revision);

  std::vector<Entry> entries_;                            // of revisions 2, 3, ...
  std::map<std::string, std::vector<Mark>> keys_;         // by key, with ascending revisions
  std::vector<std::pair<Instant, int64_t>> compactions_;  // both ascending
};

}  // namespace witan::verify
