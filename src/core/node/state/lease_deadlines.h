// LeaseDeadlines: the deadlines of all leases and sessions (core L2, L3). Only the leader has deadlines. It proposes
// the end of expired leases, and never ends a lease earlier than a client was promised. The time is an argument.
#pragma once

#include <cstdint>
#include <optional>
#include <utility>
#include <vector>

#include <absl/container/btree_set.h>
#include <absl/container/flat_hash_map.h>

#include "core/store/command.h"
#include "core/store/types.h"
#include "foundation/base/time.h"

namespace witan::node {

class LeaseDeadlines {
 public:
  // A lease as the state contains it.
  struct GrantedLease {
    store::LeaseId id;
    store::LeaseKind kind = store::LeaseKind::Etcd;
    int64_t ttl_ms = 0;
    int64_t checkpoint_ms = 0;  // remaining time at the last checkpoint in the log; 0: no checkpoint, the full TTL
    uint64_t generation = 0;    // of a session
  };

  // `allowance` is added to the TTL of sessions, because a member may report a renewal that much later (core L6).
  explicit LeaseDeadlines(Duration allowance = {}) : allowance_(allowance) {}

  // This member became leader; `leases` are all leases of the state. Remaining times start from the checkpoints.
  // `grace` is added, so that clients have time to find this leader (core L3).
  void lead(Instant now, Duration grace, const std::vector<GrantedLease>& leases);
  void stop_leading();  // forgets all deadlines
  bool leading() const { return leading_; }

  // Changes made by applied entries. Ignored unless this member is the leader.
  void granted(Instant now, const GrantedLease& lease);
  void ended(store::LeaseId id);
  void checkpointed(store::LeaseId id, int64_t remaining_ms);

  enum class Renewal : uint8_t {
    Renewed,
    NotFound,
    Closing,     // the end of the lease is proposed: wait for the outcome (core L2)
    NeedsReset,  // the lease has a checkpoint, which must be reset in the log first (core L3)
  };
  // Requires that the caller has a quorum confirmation that began after the renewal arrived (core L2).
  Renewal renew(Instant now, store::LeaseId id, store::LeaseKind kind);
  // TTL and remaining time of a lease.
  struct Time {
    int64_t ttl_ms = 0;
    int64_t remaining_ms = 0;
  };
  // nullopt: there is no lease of this id and kind.
  std::optional<Time> time_of(Instant now, store::LeaseId id, store::LeaseKind kind) const;

  // Marks up to `limit` expired leases as closing and returns the commands that end them. The command for a session
  // contains its generation: if the session is attached again first, it stays (core L5c).
  std::vector<store::LeaseRevoke> take_expired(Instant now, size_t limit);
  // The end of a lease was certainly not appended, or failed at apply. The lease stays and expires again, not before
  // `retry`.
  void not_ended(const store::LeaseRevoke& end, Instant retry);

  // Returns remaining times that need a checkpoint. A lease needs one when it has used half of the time that a new
  // leader would give it. Therefore a lease that is renewed in time needs none, and the number of checkpoints of any
  // other lease is logarithmic in its TTL. Sessions of Consul get one each second (core L3b). A lease that was
  // not renewed under this leader also gets one 1, 2, 4, ... seconds after lead() (core L3c).
  std::vector<store::LeaseCheckpoint::Item> take_checkpoints(Instant now, size_t limit);

  // No lease expires or needs a checkpoint before this time. One call of take_expired() or take_checkpoints() examines
  // a limited number of leases, so the time may have passed although these return nothing.
  Instant next_deadline() const;
  // The number of leases whose end is proposed and not applied yet.
  size_t closing() const { return closing_; }

 private:
  struct Lease {
    store::LeaseKind kind = store::LeaseKind::Etcd;
    int64_t ttl_ms = 0;
    int64_t checkpoint_ms = 0;
    uint64_t generation = 0;
    Instant expires;
    Instant counted_from;  // when checkpoint_ms, or without a checkpoint ttl_ms, was the remaining time
    Instant checkpoint_at;
    Instant expiry_entry = Instant::never();      // its time in expiries_; never(): it has no entry
    Instant checkpoint_entry = Instant::never();  // the same for checkpoints_
    bool inherited = false;  // neither granted nor renewed under this leader, so `expires` includes grace_
    bool closing = false;
    bool resetting = false;  // a reset is on its way into the log, and no checkpoint may follow it
  };
  // An entry is not later than its deadline. A renewal leaves the entry where it is, because most leases are renewed
  // several times before their entries are due.
  using Deadlines = absl::btree_set<std::pair<Instant, store::LeaseId>>;

  Instant expiry(Instant now, const Lease& lease, int64_t ms) const;
  void schedule(store::LeaseId id, Lease& lease, Instant expires);
  void unschedule(store::LeaseId id, Lease& lease);
  // Moves the entry of a lease from the time `entry` to the time `to`, and updates `entry`.
  static void move_entry(Deadlines& deadlines, store::LeaseId id, Instant& entry, Instant to);
  Instant checkpoint_time(const Lease& lease) const;

  const Duration allowance_;
  bool leading_ = false;
  Instant leading_since_;
  Duration grace_{0};
  absl::flat_hash_map<store::LeaseId, Lease> leases_;  // never iterated
  size_t closing_ = 0;
  Deadlines expiries_;     // of all leases that are not closing
  Deadlines checkpoints_;  // of the same leases
};

}  // namespace witan::node
