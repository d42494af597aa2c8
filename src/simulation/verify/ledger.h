// Ledger: checks Raft's safety properties (thesis figure 3.2) while a simulated world runs. The rules:
//
//   election      a term has at most one leader
//   agreement     all members apply the same entry at an index and have the same digest after it
//   order         between two restarts a member applies each index after the one before, a snapshot never lowers its
//                 applied index, and no log has a gap
//   terms         terms never decrease along a log
//   log-matching  entries with the same index and term have the same content and the same predecessors, in all logs at
//                 all times
//   completeness  a leader that is elected after an entry was applied writes no other entry at that index
//   ahead         no member restarts from, or has a snapshot of, an index that no member has applied
//   durable       an acknowledged entry has been applied and is on the disks of a majority
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "foundation/base/time.h"
#include "simulation/verify/violation.h"

namespace witan::verify {

// Checksum of a member's whole state. Equal states have equal digests.
struct Digest {
  uint64_t high = 0;
  uint64_t low = 0;
  friend bool operator==(const Digest&, const Digest&) = default;
};

struct Applied {
  uint64_t index = 0;  // 0: no entry yet
  uint64_t term = 0;
};

struct LogEntry {
  uint64_t index = 0;
  uint64_t term = 0;
  std::optional<uint64_t> content_hash;  // computed by the same function as for Ledger::applied()
};

// Synced content of a member's disk, which is what the member would recover from after a crash.
struct LogImage {
  uint64_t member = 0;
  uint64_t snapshot_index = 0;  // the snapshot covers all entries up to this index; 0: no snapshot
  std::optional<uint64_t> snapshot_term;
  std::vector<LogEntry> entries;  // ascending; may overlap the snapshot
};

class Ledger {
 public:
  // Records the leader of a term. Must be called before any entry of the term is written or applied.
  void leads(uint64_t member, uint64_t term, Instant when);

  // Records that the member restarted with the state at `index` (0: the empty state), so that the next entry it applies
  // is index + 1. The first start of an empty member need not be recorded.
  void restarted(uint64_t member, uint64_t index, Instant when);
  void applied(uint64_t member, uint64_t index, uint64_t term, uint64_t content_hash, Digest digest, Instant when);
  // Records that a snapshot replaced the member's state, so that the next entry it applies is index + 1.
  void installed(uint64_t member, uint64_t index, Digest digest, Instant when);

  // The last entry that any member applied. This entry and all entries before it are committed.
  Applied highest() const;
  // Term of the entry at `index`; none if no member has applied it.
  std::optional<uint64_t> term_of(uint64_t index) const;

  // Checks the disks of the members against each other and against everything recorded so far.
  void check_images(const std::vector<LogImage>& images);
  // Checks that the entry applied at `index` is on disk, in the log or in a snapshot, at a majority of every set of
  // voters. A member without an image has an empty disk.
  void check_durable(uint64_t index, const std::vector<LogImage>& images,
                     const std::vector<std::set<uint64_t>>& quorums);

  // Violations found since the last call.
  std::vector<Violation> take_violations() { return findings_.take(); }

 private:
  struct Committed {
    uint64_t term = 0;
    uint64_t content_hash = 0;
    Digest digest;
    uint64_t member = 0;  // the first member that applied it
    Instant when;
    // The highest term with a leader when the entry was applied. The entry was committed in this term or an earlier
    // one.
    uint64_t last_term = 0;
  };
  struct Written {
    std::optional<uint64_t> content_hash;
    std::optional<uint64_t> previous_term;  // term of the entry before it; none until a log shows both
    uint64_t member = 0;                    // the first member that had it
  };

  void commit(uint64_t index, const Committed& entry);
  void check_log(const LogImage& image);
  void check_entry(const LogImage& image, const LogEntry& entry, std::optional<uint64_t> previous_term);
  void check_snapshot(const LogImage& image);

  std::map<uint64_t, uint64_t> leaders_;                      // by term
  std::map<uint64_t, uint64_t> positions_;                    // last applied index of each member
  std::map<uint64_t, Committed> committed_;                   // by index
  std::map<std::pair<uint64_t, uint64_t>, Written> written_;  // by index and term
  Findings findings_;
};

}  // namespace witan::verify
