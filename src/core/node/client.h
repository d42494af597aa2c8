// Client: the interface between an API and its member. Each API loop has one Client. All calls, callbacks and calls of
// the ChangeListener run on that loop. A callback runs exactly once, after the call that took it has returned.
//
// Order (core F1): a loop receives change batches and replies in one sequence in apply order, so it sees a change
// before every reply that can reflect the change.
//
// Access (core C6): a call with a Caller fails as denied if the caller lacks the right. Membership and hashes need the
// right to write Resource::Operator, and a snapshot needs root. The other calls show no keys.
//
// The types of its parameters and results are in this header and in
//   state_client.h     the calls that need no cluster
//   caller.h           on whose behalf a call is made
//   outcome.h          results of proposals and reads
//   change_listener.h  changes that the member delivers, and past changes
//   member_change.h    changes of the membership
//   member_progress.h  whether the member can serve
//   member_status.h    reports for operators
#pragma once

#include <cstddef>
#include <cstdint>
#include <expected>
#include <memory>
#include <optional>
#include <string_view>
#include <utility>
#include <vector>

#include "core/node/change_listener.h"
#include "core/node/member_change.h"
#include "core/node/member_status.h"
#include "core/node/outcome.h"
#include "core/node/state_client.h"
#include "core/store/command.h"
#include "core/store/lease_holder.h"
#include "core/store/types.h"
#include "foundation/base/blob.h"
#include "foundation/base/function.h"
#include "foundation/base/member_id.h"
#include "foundation/base/result.h"
#include "foundation/base/time.h"

namespace witan::store {
class Past;
}

namespace witan::node {

// Runs on the state's loop. It should take about a millisecond, and collect less than 1 MiB.
using PastReader = Function<void(const store::Past&)>;

struct LogRange {
  uint64_t first = 0;  // 0: no entries
  uint64_t last = 0;
};

// Identifies a proposal of this loop, so that a read can wait for its outcome; 0: none.
using ProposalTicket = uint64_t;

struct LeaseTime {
  bool found = false;
  int64_t granted_ms = 0;
  int64_t remaining_ms = 0;
  std::vector<Blob> keys;  // sorted; only if requested
};

struct HeldLease {
  store::LeaseId id;
  store::LeaseKind kind = store::LeaseKind::Etcd;
  uint32_t owner = 0;  // auth::Standing::owner of its creator
  store::LeaseHolder holder;
};

// A consistent copy of the whole state in the format of docs/internals/formats/snapshot.md, read in pieces.
class SnapshotStream {
 public:
  virtual ~SnapshotStream() = default;  // ends the snapshot
  // Returns the next piece of at most about `max_bytes`; empty at the end.
  virtual void next(size_t max_bytes, Function<void(Answer<Blob>)> done) = 0;
  // The exact number of bytes that next() has not returned yet.
  virtual uint64_t remaining() const = 0;

  store::Revision revision;
  uint64_t keys = 0;
};

class Client : public StateClient {
 public:
  // Constant while the process runs.
  virtual MemberId member_id() const = 0;

  // ---- Changes (change_listener.h)
  // The newest revision that was delivered to this loop.
  virtual store::Revision revision() const = 0;
  // Reads past changes for a watch that starts in the past, or finds the revision from which a watch is live (core F3).
  virtual void history(const Caller& caller, HistoryRequest request, Function<void(Answer<History>)> done) = 0;
  // Runs `reader` on a state with all writes that were acknowledged before the call. The reader must ask the Past for
  // the rights of the caller. `done` gets the revision of that state.
  virtual void read_past(const Caller& caller, PastReader reader, Function<void(Answer<store::Revision>)> done) = 0;

  // ---- Sessions of ZooKeeper
  // Replicates a command of a session. Commands of a session keep their order: one that could overtake an earlier one
  // fails as Unknown or NotApplied, and none is sent twice (core L5d).
  virtual ProposalTicket propose_as(const Caller& caller, const store::Body& body, Function<void(Outcome)> done) = 0;
  // Reads this member's state directly after the proposal `after` was applied; at once if there is no such proposal or
  // if its outcome is known. The answer contains all earlier writes of the session and none of its later writes. `body`
  // is a ZnodeReads. Up to kZnodesAtOnce znodes are read at once; lists of children and more znodes may take longer.
  virtual void read_as(const Caller& caller, const store::Body& body, ProposalTicket after, LongRead options,
                       Function<void(Answer<Done>)> done) = 0;
  void read_as(const Caller& caller, const store::Body& body, ProposalTicket after, Function<void(Answer<Done>)> done) {
    read_as(caller, body, after, {}, std::move(done));
  }
  static constexpr size_t kZnodesAtOnce = 1000;
  // Reports these sessions to the leader as alive. The answer contains the sessions that have ended. An answer means
  // that the leader, confirmed by a quorum, has restarted the timeouts of the other sessions after this call.
  virtual void renew_sessions(std::vector<store::LeaseId> ids,
                              Function<void(Answer<std::vector<store::LeaseId>>)> done) = 0;

  // ---- Leases

  // Renews leases of the kind Etcd, and returns their TTLs in ms; 0: the lease does not exist. The answer ends before
  // the first lease that the caller may not renew.
  virtual void renew_leases(const Caller& caller, std::vector<store::LeaseId> ids,
                            Function<void(Answer<std::vector<int64_t>>)> done) = 0;
  // Finds at most a few thousand leases in this member's state, and omits ended leases. The API must judge who may see
  // a holder.
  virtual void lease_holders(std::vector<store::LeaseId> ids, Function<void(std::vector<HeldLease>)> done) = 0;
  virtual void lease_time(const Caller& caller, store::LeaseId id, bool with_keys,
                          Function<void(Answer<LeaseTime>)> done) = 0;
  // Needs the right to read the keys of all these leases.
  virtual void leases(const Caller& caller, store::LeaseKind kind,
                      Function<void(Answer<std::vector<store::LeaseId>>)> done) = 0;

  // ---- Members (member_change.h)
  // Local: lists the members of the newest configuration in the log, which may still be rolled back. A client that
  // added a member and got no answer finds the member there, even while the quorum waits for that member.
  // Linearizable: lists no change that waits for a quorum (core M5c).
  virtual void members(Consistency consistency, Function<void(Answer<std::vector<MemberInfo>>)> done) = 0;
  virtual void change_members(const Caller& caller, MemberChange change,
                              Function<void(std::expected<MembersChanged, MemberFailure>)> done) = 0;
  // Errors: NotLeader: call it on the leader. Invalid: `to` is not a voter. Timeout: `to` did not become leader.
  // Refused: the caller lacks the right.
  virtual void move_leader(const Caller& caller, MemberId to, Function<void(Result<>)> done) = 0;

  // ---- Maintenance (member_status.h)
  virtual void status(Function<void(Status)> done) = 0;
  // Lists the quotas of prefixes in this member's state. The API judges who may see a quota.
  virtual void quotas(Function<void(std::vector<store::PrefixQuota>)> done) = 0;
  virtual void state_stats(bool with_sessions, Function<void(StateStats)> done) = 0;
  virtual void clocks(Function<void(ClockReport)> done) = 0;
  // During a trial, notes the ephemeral znodes of a session that its client could not delete under access control.
  virtual void try_session(const auth::TriedCaller& /*caller*/, store::LeaseId /*session*/) {}
  // Collects the findings of a trial from all members. With `clear`, the members then forget their findings.
  virtual void trial_report(bool clear, Function<void(auth::TrialReport)> done) = 0;
  virtual void hash_kv(const Caller& caller, store::Revision revision,
                       Function<void(std::expected<KvHash, HashFailure>)> done) = 0;
  virtual void snapshot(const Caller& caller, Function<void(Answer<std::unique_ptr<SnapshotStream>>)> done) = 0;
  // Returns about the first MiB of the range, after all writes that were acknowledged before the call. Needs root.
  virtual void read_log(const Caller& caller, LogRange range, Function<void(Answer<LogPage>)> done) = 0;
};

}  // namespace witan::node
