// Roles of a member, with the state that exists only in that role (thesis figure 3.3, and 9.6 for the pre-candidate).
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <optional>
#include <utility>
#include <variant>
#include <vector>

#include "core/raft/progress.h"
#include "core/raft/types.h"
#include "foundation/base/time.h"

namespace witan::raft {

struct FollowerRole {
  MemberId leader;          // kNoMember: unknown
  Instant last_contact;     // when the leader's last message arrived; without meaning if there is no leader
  Instant deadline;         // when to campaign
  bool is_delayed = false;  // `deadline` includes the delay of DelayCampaigns
};

struct Votes {
  std::vector<std::pair<MemberId, bool>> cast;  // at most one vote of each member

  // Ignores further votes of the same member.
  void record(MemberId from, bool granted);
  std::optional<bool> of(MemberId id) const;
};

struct PreCandidateRole {
  Votes votes;
  Instant deadline;
};

struct CandidateRole {
  Votes votes;  // our own vote is added once it is on disk
  Instant deadline;
};

// A transfer of leadership (thesis 3.10).
struct Transfer {
  MemberId to;
  Instant deadline;        // when the transfer is abandoned
  bool requested = false;  // TimeoutNow was sent
};

struct LeaderRole {
  Index first;              // index of the empty entry that began the term
  std::vector<Peer> peers;  // all other members of the configuration, sorted by id
  Instant heartbeat_at;
  Instant check_at;        // when to check whether a quorum has answered (thesis 6.2)
  size_t uncommitted = 0;  // cost of the entries in (commit, last]
  std::optional<Transfer> transfer;

  struct Read {
    uint64_t id;
    Index index;
    uint64_t round;  // the read is confirmed by a quorum's replies to this round or a later one
  };
  std::vector<uint64_t> parked;           // reads that arrived before this term's first commit
  std::deque<Read> reads;                 // sorted by round
  uint64_t round = 0;                     // number of the last round that was started
  Instant ask_all_at = Instant::never();  // when a round to the prompt voters is repeated with all voters

  Peer* find(MemberId id);
};

using AnyRole = std::variant<FollowerRole, PreCandidateRole, CandidateRole, LeaderRole>;

}  // namespace witan::raft
