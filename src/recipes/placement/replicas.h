// Replicas: the participant's side of a placement. Runs the state machine of each replica of one registration.
//
// The controller writes an *order*, a key with the state that a replica should have. This class watches the orders,
// calls the program's handler for each *hop* (one transition, such as offline -> replica), and writes the reached state
// to the replica's *report*. Events only update a Replica and mark it as dirty; examine() derives the next action.
//
// A state with a *bound*, such as the primary, needs a *slot*: a lock key under the participant's lease. The replica
// *claims* (creates) the slot before it enters the state, and deletes the slot only after the program's *role* has
// ended. Even a wrong order therefore makes no second primary (P1 of docs/internals/guarantees/placement.md).
//
// The *holders* are the participants that are recorded as having a partition's data. A *leftover* is a replica of a
// lost registration that is not offline yet. States are numbered from the highest, so 0 is the primary, and the
// *initial* state is offline. docs/internals/formats/placement.md lists the transactions.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "client/connection/batcher.h"
#include "client/connection/cache.h"
#include "client/connection/queue.h"
#include "client/connection/session.h"
#include "foundation/base/function.h"
#include "foundation/base/guard.h"
#include "foundation/env/once_per_turn.h"
#include "foundation/env/timer.h"
#include "recipes/placement/holder_reads.h"
#include "recipes/placement/keys.h"
#include "recipes/placement/records.h"

namespace witan::placement {

// The right to act as a replica, or as a replica in a state with a bound. Valid from ReplicaHandlers::on_role until
// on_role_ended, as long as the session holds the lease of `place`.
struct RoleGrant {
  uint64_t id = 0;  // never 0, and never reused by a participant
  PartitionId partition = 0;
  std::string bounded_state{};  // empty: the role of the replica
  client::Place place{};        // the slot or the order. Its create revision is the fencing token
};

// Describes the order for a hop towards a higher state, during which the program may have to copy the data.
struct Ascent {
  Ticket ticket;
  std::shared_ptr<const Definition> definition;  // at the time of the registration
  Epoch epoch = 0;                               // Order::epoch
  bool is_first_attempt = true;  // the replica has neither carried out the order before, nor failed at the order
};

// One call of the program's handler.
struct Hop {
  PartitionId partition = 0;
  std::string from;
  std::string to;
  Reason reason = Reason::Assigned;
  RoleGrant role;  // as witan::Transition::role(); may have ended
  std::optional<Ascent> ascent{};
  Duration timeout{};
};

struct ReplicaHandlers {
  Function<void(const RoleGrant&)> on_role;
  // Runs before the slot is deleted.
  Function<void(const RoleGrant&)> on_role_ended;
  // Starts the handler, which must end with finish(), also after a timeout. The replica serves no requests from now on.
  Function<void(const Hop&)> on_hop;
  Function<void(PartitionId)> on_interrupt;  // the running handler should return soon
  // The replica serves requests in the state from now on, until its next hop or the end of the role.
  Function<void(const RoleGrant&, StateId)> on_serving;
};

// The state that the registrations of one participant share, because a handler can outlast its registration.
struct HandlerLedger {
  size_t running = 0;  // handlers within their timeout
  size_t overdue = 0;  // handlers past their timeout
  uint64_t last_role = 0;
  // The partitions that an earlier registration has not taken offline yet, each with the error of an overdue handler.
  std::map<PartitionId, std::optional<std::string>> leftovers{};
  Function<void(PartitionId)> on_change;  // of a leftover, or of the numbers of handlers. Must call each wake()
};

// All calls and callbacks run on the loop of the session. Callbacks must not call or destroy this object.
class Replicas {
 public:
  struct Registration {
    std::string id;
    client::Place place;
    std::string storage;
    HandlerLedger& ledger;  // must outlive the replicas
  };
  // `session`, `keys`, `definition` and `handlers` must outlive this object; the definition may change. `on_progress`
  // runs after changes that may have made empty() true, and gets the error if the servers refuse the keys for good;
  // it may call step_down() and give_up_writes().
  Replicas(client::Session& session, const Keys& keys, Registration registration, const Definition& definition,
           ReplicaHandlers& handlers, Function<void(Result<>)> on_progress);
  ~Replicas();

  bool runs_handler(PartitionId partition) const;
  // Whether the partition has a replica here that is not offline.
  bool is_active(PartitionId partition) const;
  // The handler has returned. Requires runs_handler().
  void finish(PartitionId partition, const Result<>& outcome);
  // Ends a role, so that its replica steps down. Ignores a role that has ended.
  void release(PartitionId partition, uint64_t role);
  // Gives up the replicas that do not serve, and begins no new ones. The controller hands the others over.
  void leave();
  // Takes all replicas offline, whatever the orders say. With Reason::Lost, all roles end at once.
  void step_down(Reason reason);
  // Sends no more writes, because the servers refuse them. The keys stay until the lease ends.
  void give_up_writes();
  // Enters the remaining replicas as leftovers, so that the next registration can begin. Requires step_down().
  void supersede();
  // Continues after a change of the ledger.
  void wake(PartitionId partition);
  // Whether no replica is left, in the program or in the keys that this object can still change.
  bool empty() const { return replicas_.empty(); }
  const Incarnation& incarnation() const { return incarnation_; }

 private:
  struct Slot {
    StateId state = 0;
    RoleGrant role;
    bool ended = false;
  };
  struct ParsedOrder {
    StateId state = 0;
    Order order;
  };
  // A call of the handler that has not returned.
  struct Running {
    StateId to = 0;
    Revision order = 0;
    bool interrupted = false;
    bool overdue = false;  // the timeout has passed, so the outcome does not count
    env::TimerId timer = 0;
  };
  struct Replica {
    PartitionId partition = 0;
    // The keys, as far as the caches know them. A revision is 0 if the key does not exist.
    std::optional<ParsedOrder> ordered;  // none if the order is absent or unreadable
    Revision order_created = 0;
    Revision order_modified = 0;
    std::optional<Report> stored_report;
    Revision report_modified = 0;
    std::optional<StoredHolders> holders;  // read after the present order, for a claim or a retirement
    bool reads_holders = false;

    StateId state = 0;
    std::optional<std::string> error;  // the state "error"; `state` is then the initial state
    Revision acknowledged = 0;         // the mod revision of the last order that was carried out or has failed
    RoleGrant role;                    // of the replica; the last one if it has ended
    bool has_role = false;
    bool must_go_offline = false;  // before the replica follows any order, for example after the loss of its role
    bool was_reset = false;        // has used its one attempt to leave the error state on a forced way offline
    size_t slots_deleting = 0;     // slots whose deletion has no result yet
    std::vector<Slot> slots;       // oldest first
    std::optional<Running> running;

    bool writing = false;
    std::optional<std::pair<Revision, Revision>> last_write_basis;  // mod revisions of the order and the report
    bool is_leftover = false;                                       // has an entry in the ledger
    bool dirty = false;
  };
  struct Goal {
    StateId state = 0;
    Reason reason = Reason::Assigned;
  };

  // Returns a cache that calls `on_change` and mark_dirty() for each key of a partition.
  client::Cache follow(const std::string& prefix, void (Replicas::*on_change)(PartitionId, const client::TableChange&));
  // Adds an offline replica if there is none.
  Replica& replica_of(PartitionId partition);
  void on_order(PartitionId partition, const client::TableChange& change);
  void on_report(PartitionId partition, const client::TableChange& change);
  // Makes the replica due for examine().
  void mark_dirty(PartitionId partition);
  // Examines a slice of the due replicas, forgets the ended ones, and starts handlers.
  void reconcile();
  // Derives the next actions of a replica from its present state.
  void examine(Replica& replica);

  // ---- Roles
  // Notifies the program that the replica itself has lost its role.
  void end_role(Replica& replica);
  // Notifies the program first, and then deletes the slot, so that no successor overlaps with this role.
  void end_slot(Replica& replica, Slot& slot);
  // Ends the slots of the states that the replica neither has nor aims at.
  void end_unneeded_slots(Replica& replica);
  // Deletes the key of an ended slot, and retries after errors.
  void free_slot(const RoleGrant& role);
  void end_roles(Replica& replica);
  // The newest slot of the state, which may have ended; null if there is none.
  static Slot* slot_of(Replica& replica, StateId state);

  // ---- Transitions
  // The state to aim at. A loss or a stop overrides the order.
  Goal goal_of(Replica& replica) const;
  // The transition that is due now. It may still need a slot.
  std::optional<Goal> next_hop(Replica& replica) const;
  // Whether the state has a bound, and the replica has no valid slot of the state.
  bool lacks_slot(Replica& replica, StateId state) const;
  // Marks the order as answered when the replica can do no more for the order.
  void acknowledge(Replica& replica) const;
  // Starts the handlers of due_hops_, as far as the throttle allows.
  void start_hops();
  void start_hop(Replica& replica, Goal hop);
  // Asks the running handler to return, if the handler is overdue or its result is no longer needed.
  void interrupt(Replica& replica);
  // Fails the replica. Its handler no longer counts for the throttle.
  void time_out(PartitionId partition);
  // Enters the error state, which ends all roles.
  void fail_replica(Replica& replica, std::string_view error);

  // ---- Leftovers
  // Whether the replica cannot begin, because the program still has the partition under an earlier registration.
  bool is_blocked(const Replica& replica) const;
  // The error that the report shows: the replica's own, or that of the leftover that blocks the replica.
  std::optional<std::string> error_of(const Replica& replica) const;
  // Brings the ledger's entry of a leftover up to date.
  void publish_leftover(Replica& replica);

  // ---- Holders
  // Fills Replica::holders in the background.
  void read_holders(Replica& replica);
  // As on_write_error(), for a request that uses the holders.
  void on_holders_error(const Error& error);
  // Whether the replica is the primary, and may still have to retire the holder that its order names.
  bool must_retire(Replica& replica) const;
  // Requires must_retire() and Replica::holders.
  client::Write retirement(Replica& replica) const;
  // Adds the comparison of the holders to a claim, with the next epoch if the replica begins that epoch. Returns false
  // if the replica may not claim. Requires Replica::holders.
  bool add_holders_to_claim(const Replica& replica, client::Write& claim) const;

  // ---- Writes
  bool can_write() const;
  bool is_offline(const Replica& replica) const;
  Report report_of(Replica& replica) const;
  // Has the session check its lease, or reports a lasting error to the owner.
  void on_write_error(const Error& error);
  // Sends the next write of the replica, or the read that the write needs.
  void write_next(Replica& replica);
  // Completes `write` to the claim of the ordered slot, and sends the claim if the holders allow that.
  void claim(Replica& replica, client::Write write);
  // Examines the replica again after a pause, with a new read of the holders.
  void retry_later(PartitionId partition);
  // Sends the only write in progress of the replica.
  void send(Replica& replica, client::Write write);

  client::Session& session_;
  const Keys& keys_;
  const Incarnation incarnation_;
  const client::Place registration_;
  const Holder self_;
  HandlerLedger& ledger_;
  const Definition& definition_;
  const std::shared_ptr<const Definition> first_definition_;  // for other threads
  const Model& model_;
  ReplicaHandlers& handlers_;
  Function<void(Result<>)> on_progress_;

  std::map<PartitionId, Replica> replicas_;
  std::deque<PartitionId> dirty_;
  std::set<std::pair<bool, PartitionId>> due_hops_;  // need a handler; false sorts the changes of bounded states first
  std::set<PartitionId> retries_;                    // for retry_later()
  std::optional<Reason> stepping_down_;
  bool leaving_ = false;
  bool writes_disabled_ = false;
  bool holders_denied_ = false;  // the participant has no rights on the holders, so its claims ignore them

  client::Batcher batcher_;
  HolderReads holder_reads_;
  env::Timer retry_;
  env::OncePerTurn reconcile_;
  client::Cache orders_;
  client::Cache reports_;
  Guard guard_;
};

}  // namespace witan::placement
