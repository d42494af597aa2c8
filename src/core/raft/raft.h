// Raft: the consensus algorithm of one member as a value, Raft::step(now, event) -> Output. Raft uses no clock, disk,
// socket or thread (ARCHITECTURE.md, section 3). The specification is Ongaro's thesis; comments cite its sections.
//
// Contract with the driver
//  * Feed every event through step(); call step(now, Wake{}) no later than next_deadline().
//  * Persist outputs in the order they come, and feed back Persisted{id} for each after it is on disk.
//    Messages in `persist->then_send` may be sent only then; those in `messages` at once.
//  * Apply `committed` in order; feed back Applied{index} from time to time, so that memory can be freed.
#pragma once

#include <cstdint>
#include <expected>
#include <memory>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "core/raft/message.h"
#include "core/raft/types.h"
#include "foundation/base/log.h"
#include "foundation/base/rng.h"
#include "foundation/base/time.h"

namespace witan::raft {

struct Options {
  MemberId id;
  Duration heartbeat = milliseconds(100);
  Duration election = milliseconds(1000);   // timeouts are drawn from [election, 2 * election)
  size_t max_append_bytes = 1 << 20;        // of entries in one AppendRequest; a larger entry is sent alone
  size_t max_inflight_messages = 256;       // window of each follower, in messages
  size_t max_inflight_bytes = 8 << 20;      // window of each follower, in bytes
  size_t max_uncommitted_bytes = 64 << 20;  // above it proposals are refused with Exhausted
  size_t max_tail_bytes = 32 << 20;         // of applied, durable entries kept in memory for slow followers (core D4)
  bool campaigns_in_order = false;  // the first campaign after the loss of a leader is not at a random time (core E2)
};

// The state that was recovered from disk.
struct Initial {
  HardState hard_state;
  SnapshotMeta snapshot;  // for a new cluster: index 0 and the first configuration
  // Contiguous. May begin before snapshot.index + 1, because slow followers may need older entries, but not after it.
  // Entries that disagree with the snapshot (after a crash between receiving it and cutting the log) are dropped, and
  // the first Persist contains a `reset`.
  std::vector<Entry> entries;
  Index applied;  // last index in the state machine: usually snapshot.index, never less
};

// Identifies one Persist. The term distinguishes writes of different leaderships: the completion of a write must not
// count for an entry that has replaced the written one meanwhile (the ABA race).
struct PersistId {
  uint64_t number = 0;
  Term term;
  Index last;  // last log index once this persist is on disk

  friend bool operator==(const PersistId&, const PersistId&) = default;
};

// ---- Events -------------------------------------------------------------------------------------

// next_deadline() has passed. An early Wake has no effect.
struct Wake {};
// A message from a peer that was authenticated as envelope.from. A message that no correct peer can send is logged and
// dropped.
struct Receive {
  Envelope envelope;
};
// The Persist with this id is on disk, and so are all earlier ones.
struct Persisted {
  PersistId id;
};
// The state machine has applied everything up to `index`. `index` may be higher than what was handed out: a received
// snapshot contains committed entries only, even if raft could not continue from it because its sender was no longer
// leader.
struct Applied {
  Index index;
};
// Commands to replicate. Either all or none are accepted. If `only_in` is set, they are refused in any other term (core
// P3). Errors: NotLeader, Unavailable (leadership is being transferred), Exhausted (Options::max_uncommitted_bytes),
// Invalid (no commands).
struct Propose {
  std::vector<Blob> commands;
  std::optional<Term> only_in;
};
// A new configuration. `target` contains the wanted members with their incoming suffrage. Adding or removing one voter
// takes a single entry (thesis 4.1). Any other change of voters, a demotion to learner included, goes through a joint
// configuration, which raft completes by itself (thesis 4.3). Changes of learners and of `info` take a single entry.
// Errors: those of Propose; Refused while another change is not committed; Unavailable before the leader has committed
// an entry of its term; Invalid if the target is malformed or has no voter.
struct ProposeMembership {
  Configuration target;
  std::optional<Term> only_in;
};
// A batch of linearizable reads, answered once by Output::reads or reads_failed. The batch fails at once if this member
// is not the leader.
struct ReadIndex {
  uint64_t id = 0;
};
// Transfers leadership to `to`; kNoMember: to the nearest of the most advanced voters. Abandoned after an election
// timeout; status() tells whether the transfer succeeded.
struct TransferLeadership {
  MemberId to;
};
// Makes a leader step down now (a stalled disk, a digest minority), and prevents it from campaigning for an election
// timeout.
struct StepDown {
  std::string reason;
  bool names_successor = true;  // the most advanced voter is asked to campaign at once
};
// From now on, each campaign begins so much later than it is due, so that other voters come first (core G3). The member
// still votes, and forgets a silent leader at the usual time. Zero ends the delay.
struct DelayCampaigns {
  Duration delay{};
};
// The state up to `index` is durable in a snapshot. Older entries are dropped, as far as they are applied and on this
// disk.
struct Compact {
  Index index;
};
// Entries that Output::fetches requested; empty if they no longer exist, so that a snapshot is sent instead.
struct Fetched {
  MemberId peer;
  std::vector<Entry> entries;
};
// The transfer of a snapshot has ended. `delivered`: the receiver has confirmed all of it.
struct SnapshotSent {
  MemberId to;
  bool delivered = false;
};
// A snapshot from `from`, the leader of `term`, is complete and durable on this member, but not yet in the state
// machine. Output::install follows unless the log is already as far. A snapshot for which Raft::contradicts() is true
// is never installed, so the driver reports such a snapshot without storing it.
struct SnapshotReceived {
  MemberId from;
  Term term;
  SnapshotMeta meta;
};
// The connection to `peer` broke, so raft probes the peer before it pipelines again.
struct Unreachable {
  MemberId peer;
};
// The peer's process has ended: all connections with it are closed, and its machine refuses new ones. A follower treats
// a leader of which it learns this as one that was silent for an election timeout (core E1).
struct PeerDown {
  MemberId peer;
};

using Event =
    std::variant<Wake, Receive, Persisted, Applied, Propose, ProposeMembership, ReadIndex, TransferLeadership, StepDown,
                 DelayCampaigns, Compact, Fetched, SnapshotSent, SnapshotReceived, Unreachable, PeerDown>;

// ---- Output -------------------------------------------------------------------------------------

// Changes for the disk, in the order of the fields. May contain `then_send` only, which then waits for the earlier
// writes.
struct Persist {
  PersistId id;
  std::optional<HardState> hard_state;
  // This snapshot, which is already durable, replaces the whole log. The log continues at reset->index + 1.
  std::optional<SnapshotMeta> reset;
  std::optional<Index> cut_from;    // delete entries from this index on first (core D3); never together with `reset`
  std::vector<Entry> entries;       // contiguous with the remaining ones
  std::vector<Envelope> then_send;  // to be sent only after all of the above is on disk
};

// The read `id` may be served once `index` is applied.
struct ReadReady {
  uint64_t id = 0;
  Index index;
};
// Indices and term of the proposed entries.
struct Accepted {
  Index first;
  Index last;
  Term term;
};

// The result of a Propose or ProposeMembership event, exactly one for each.
using ProposeResult = Result<Accepted>;  // Error: certainly not applied (core P2)

// Requests entries [from, to] from the log on disk, at most `max_bytes`.
struct Fetch {
  MemberId peer;
  Index from;
  Index to;
  size_t max_bytes = 0;
};

enum class Role : uint8_t { Follower, PreCandidate, Candidate, Leader };
std::string_view role_name(Role role);

struct Status {
  Role role = Role::Follower;
  Term term;
  MemberId leader;              // kNoMember: unknown
  bool ready_to_serve = false;  // true for a leader that has committed an entry of its own term (thesis 6.4, step 1)
  friend bool operator==(const Status&, const Status&) = default;
};

struct Output {
  std::vector<Envelope> messages;  // to be sent at once
  std::optional<Persist> persist;
  // Committed entries in order, each index exactly once, after `install` if both are set. Committed entries are on the
  // disks of a quorum, but perhaps not yet on this member's disk: see durable_index().
  std::vector<Entry> committed;
  std::vector<ReadReady> reads;
  std::vector<uint64_t> reads_failed;  // this member is not the leader or no longer: certainly not served
  std::optional<ProposeResult> proposed;
  std::optional<Error> transfer_refused;  // the transfer could not begin
  std::vector<Fetch> fetches;
  std::vector<MemberId> send_snapshot;         // start sending the newest snapshot to these members
  std::optional<SnapshotMeta> install;         // load this received snapshot into the state machine first
  std::optional<Status> status;                // set if it changed
  std::optional<Configuration> configuration;  // set if the one in force changed
  // This member's log and its leader's contradict each other. No failure within raft's assumptions causes that: a data
  // directory was replaced by an older copy, or a disk lost what it had synced. The member no longer takes part. Once
  // `persist` is on disk, the process must end with this message.
  std::optional<Error> broken;
};

// How far a peer is, as the leader knows it. For status pages, promotion of learners, and snapshots.
struct Progress {
  MemberId id;
  Index match;
  Index next;
  bool recently_active = false;
  bool snapshotting = false;
  uint64_t round = 0;      // the newest heartbeat round that it has answered
  Duration distance = {};  // the round trip; zero for a near peer, and the maximum before the first measurement
};

// One member. Used by one thread at a time. Equal events at equal instants give equal outputs.
class Raft {
 public:
  // Requires: initial.entries contiguous. The first output (step with Wake) may already carry committed entries.
  Raft(Options options, Initial initial, Instant now, Rng rng, Logger log);
  ~Raft();
  Raft(Raft&&) noexcept;
  Raft& operator=(Raft&&) noexcept;

  Output step(Instant now, Event event);
  Instant next_deadline() const;

  Status status() const;
  HardState hard_state() const;
  // False if no correct member can be in this term. Messages of such a term are ignored (core M10).
  bool is_plausible(Term term) const;
  // True if the snapshot is of another history than the entries that are committed here (core M8).
  bool contradicts(const SnapshotMeta& snapshot) const;
  const Configuration& configuration() const;            // the one in force, which is the newest in the log
  bool configuration_committed() const;                  // false while a change is under way
  const Configuration& committed_configuration() const;  // the newest that cannot be undone
  Index first_index() const;                             // of the first entry that is not compacted
  Index last_index() const;
  Index commit_index() const;
  Index applied_index() const;                      // as far as the driver has reported
  const Entry& unapplied_entry(Index index) const;  // Requires: applied_index() < index <= last_index()
  // The last index that is known to be on this member's own disk.
  Index durable_index() const;
  std::optional<Term> term_at(Index index) const;  // nullopt: compacted, or beyond the end
  std::vector<Progress> progress() const;          // empty unless leader
  // The term of a committed entry, also of a compacted one. Nullopt: the TermSpans do not reach back so far.
  std::optional<Term> committed_term_at(Index index) const;
  // Number of the last heartbeat round that was started; 0 unless leader.
  uint64_t round() const;
  // The state of the member, one line for each fact, for golden files.
  std::string describe() const;

 private:
  struct Core;
  std::unique_ptr<Core> core_;
};

}  // namespace witan::raft
