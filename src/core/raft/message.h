// Messages between members, a struct for each kind. The module peer encodes them.
#pragma once

#include <cstdint>
#include <string>
#include <variant>
#include <vector>

#include "core/raft/types.h"

namespace witan::raft {

// Requests a vote. With `pre`, only asks whether the vote would be granted, and changes no member's term (thesis 9.6).
struct VoteRequest {
  Term term;  // of the election: the candidate's term, or with `pre` the one after it
  bool pre = false;
  Index last_index;
  Term last_term;
  bool leadership_transfer = false;  // thesis 4.2.3: granted even if the voter has a leader
};

struct VoteReply {
  Term term;
  bool pre = false;
  bool granted = false;
};

struct AppendRequest {
  Term term;
  Index prev_index;
  Term prev_term;
  Index commit;
  std::vector<Entry> entries;
};

struct AppendReply {
  Term term;
  bool accepted = false;
  Index match;     // accepted: entries up to here are on the sender's disk and equal the leader's
  Index rejected;  // refused: the prev_index that did not match
  Index hint;      // refused: largest index at which the logs may still agree
  Term hint_term;  // refused: the sender's term at `hint` (fast back-tracking)
};

// Keeps followers from campaigning. The reply to a heartbeat confirms reads of round `round` (thesis 6.4).
struct Heartbeat {
  Term term;
  Index commit;
  uint64_t round = 0;  // never reused within a term; 0: only announces the commit index, without a reply
  Term commit_term;    // the term of the leader's entry at `commit` (core M8); 0: compacted
};

struct HeartbeatReply {
  Term term;
  uint64_t round = 0;
};

// Answers a snapshot, which travels on a connection of its own (core M3). If accepted, the snapshot is durable on the
// sender and replaces the log up to `index`.
struct SnapshotReply {
  Term term;
  bool accepted = false;
  Index index;
};

// Thesis 3.10: makes a follower campaign at once.
struct TimeoutNow {
  Term term;
};

using Message = std::variant<VoteRequest, VoteReply, AppendRequest, AppendReply, Heartbeat, HeartbeatReply,
                             SnapshotReply, TimeoutNow>;

// The feature levels of a member (core C5).
struct Levels {
  uint32_t limit = 0;  // the highest level that the member accepts
  uint32_t first = 0;  // the level at which the member applies the entries before the first mark
};

// The sender's judgement of its own progress (core G2). A program that reports nothing gives the default values.
struct Report {
  Index applied;
  bool has_slow_disk = false;
  bool needs_leader_for_quorum = false;  // the voters that the sender reaches are no quorum without its leader
  bool complains = false;                // lately, the sender could not exchange entries with its leader
  bool avoids_leading = false;
  // On a leader: by how much the clocks of a majority are ahead of its own.
  bool knows_clocks = false;
  int64_t clock_error_ms = 0;
  friend bool operator==(const Report&, const Report&) = default;
};

struct Envelope {
  MemberId from;
  MemberId to;
  Message message;
  // The sender's wall clock, for the driver; raft does not use it. 0: unknown.
  WallTime clock = {};
  Levels levels = {};  // of the sender; also for the driver
  Report report = {};  // likewise
};

// Returns one line for logs and golden files: "append term=3 after=2/4 commit=4 [3/5]".
std::string describe(const Message& message);

}  // namespace witan::raft
