// Types of consensus that other modules share: ids, entries, configurations, and the state that must be on disk.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "foundation/base/blob.h"
#include "foundation/base/member_id.h"
#include "foundation/base/result.h"
#include "foundation/base/strong.h"
#include "foundation/base/time.h"

namespace witan::raft {

using Term = Strong<struct TermTag>;    // 0: before the first election
using Index = Strong<struct IndexTag>;  // the first entry has index 1; 0: before the log

enum class EntryKind : uint8_t {
  Command = 0,     // opaque to raft
  Membership = 1,  // an encoded Configuration; in force as soon as it is appended (core M2)
  Empty = 2,       // a new leader's first entry (thesis 6.4)
};

struct Entry {
  Term term;
  Index index;
  EntryKind kind = EntryKind::Command;
  Blob data;

  friend bool operator==(const Entry&, const Entry&) = default;
};

enum class Suffrage : uint8_t { None = 0, Learner = 1, Voter = 2 };

// One member of the cluster. In a joint configuration it has one suffrage in the outgoing configuration and another in
// the incoming one. Otherwise `outgoing` is None and has no meaning.
struct Member {
  MemberId id;
  Suffrage incoming = Suffrage::None;
  Suffrage outgoing = Suffrage::None;
  Blob info;  // names, addresses, UUID of the data directory; not interpreted by raft

  friend bool operator==(const Member&, const Member&) = default;
};

// The members of the cluster. The configurations in the log are the only record of membership (core M2).
struct Configuration {
  std::vector<Member> members;  // sorted by id, without duplicates
  bool joint = false;           // thesis 4.3: quorums of both configurations are needed
  // The highest number that a member was given so far, and the ids of removed members (core M1).
  uint32_t last_number = 0;
  std::vector<MemberId> removed;      // sorted
  uint64_t version = 0;               // number of changes; increased by the proposer of each new configuration
  WallTime changed;                   // time of the last change, by the proposer's clock
  std::vector<std::string> barred{};  // names whose removal a list of wanted members does not undo (core M17)

  const Member* find(MemberId id) const;
  bool is_voter(MemberId id) const;    // in either half of a joint configuration
  bool is_learner(MemberId id) const;  // a member that votes in neither half

  friend bool operator==(const Configuration&, const Configuration&) = default;
};

std::string encode(const Configuration& configuration);
// Errors: Corrupt, for damaged bytes, unsorted or duplicate members, and an unknown suffrage.
Result<Configuration> decode_configuration(std::string_view bytes);
// Returns "1:v 2:v 3:l", and for a joint configuration "joint 1:v>v 2:v>- 3:->v" with the outgoing suffrage first.
std::string describe(const Configuration& configuration);

// Thesis figure 3.1, "persistent state". `commit` is a hint that may be too low, and lets a restarted member apply
// entries before it has found a leader.
struct HardState {
  Term term;
  MemberId vote;
  Index commit;

  friend bool operator==(const HardState&, const HardState&) = default;
};

struct SnapshotMeta;

// A summary of committed entries that outlasts compaction, so that two histories can be told apart (core M8).
class TermSpans {
 public:
  static constexpr size_t kMaxSpans = 1000;  // older spans are dropped

  // The entries [first, last] have this term.
  struct Span {
    Term term;
    Index first;
    Index last;
    // The first command in (first, last] and its CRC32C; 0: none. Two histories may begin the same term at the same
    // index, but their commands have different stamps.
    Index command;
    uint64_t checksum = 0;

    friend bool operator==(const Span&, const Span&) = default;
  };

  // Returns the spans of the snapshot, or one span for its last entry if the snapshot has none.
  static TermSpans of(const SnapshotMeta& snapshot);
  // Requires: the entry is committed, and follows all entries of the spans.
  void add(const Entry& entry);
  bool empty() const { return spans_.empty(); }
  std::optional<Term> term_at(Index index) const;
  // Returns the index of an entry of these spans that cannot be in one log with the entries of `other`.
  std::optional<Index> conflict_with(const TermSpans& other) const;

  std::string encode() const;
  static Result<TermSpans> decode(std::string_view bytes);  // Errors: Corrupt

  friend bool operator==(const TermSpans&, const TermSpans&) = default;

 private:
  std::vector<Span> spans_;  // in the order of the log
};

// Describes a snapshot, which replaces the log up to and including `index`.
struct SnapshotMeta {
  Index index;
  Term term;
  Configuration configuration;  // in force at `index`
  TermSpans terms = {};         // up to `index`; empty in snapshots of older versions and of new clusters

  friend bool operator==(const SnapshotMeta&, const SnapshotMeta&) = default;
};

}  // namespace witan::raft
