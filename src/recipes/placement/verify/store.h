// PlacementStore: a checker of the simulation. Replays the committed history of one placement into a simple model, and
// checks each write of the controller against the state before that write.
//
// The controller writes *orders* (the state that a replica should enter), and participants answer with *reports*. A
// partition is assigned to its *owners*, and its *holders* have its data. A *slot* is the lock of a role such as the
// primary. A *resting* replica serves without a slot. A *dropped* replica deletes its data, and a *stopped* one keeps
// the data. The rules:
//
//   fenced       a write that is fenced by a role commits only while the role's slot exists
//   controller   each write of a partition's owners or orders comes from the controller that leads at its revision
//   dropped      a serving replica is dropped only while `replicas` others serve
//   holders      the record does not name a dropped replica, and only the operator removes the last holder
//   declared     only the operator lets a partition start again without a holder that has named its storage
//   minimum      a resting holder is stopped only while `least` others serve, unless its participant leaves
//   throttle     a throttled order is given only while fewer orders than each limit are pending
//   maintenance  during maintenance, only an owner, a holder or a former holder of a partition gets a replica
//   drained      after a drain has ended successfully, the participant has no replica until it is enabled.
//                Outside strict placements, a holder that was drained during its absence may return with its data
//   still        the controller gives no order in a placement that has converged
//
// A replica that has an order to stop serving, or is no holder, does not count as one that serves.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <tuple>
#include <utility>
#include <variant>
#include <vector>

#include "foundation/base/time.h"
#include "simulation/verify/violation.h"

namespace witan::verify {

// The changes of a placement's keys. An absent `value` is a deletion.
namespace stored {

struct Definition {
  std::vector<std::string> states{};  // of the replicas of a partition, in the order of its owners
  size_t least = 1;                   // the minimum of serving replicas
  size_t throttle = 1;
  size_t total_throttle = 1;
  bool maintenance = false;
  bool strict = false;
  bool copies = false;  // a replica can copy the data of another one
};
struct ReplicaId {
  uint32_t partition = 0;
  std::string participant;
  int64_t incarnation = 0;
  friend auto operator<=>(const ReplicaId&, const ReplicaId&) = default;
};
struct State {
  // Bounded: needs a slot. Passing: an intermediate state that does not serve. Initial: offline.
  enum class Kind : uint8_t { Bounded, Resting, Passing, Initial, Error };
  std::string name;
  Kind kind = Kind::Resting;
  bool serves() const { return kind <= Kind::Resting; }
};
struct Order {
  enum class Reason : uint8_t { Assigned, Dropped, Stopped };
  ReplicaId replica;
  std::optional<State> value{};
  Reason reason = Reason::Assigned;
};
struct Report {
  ReplicaId replica;
  std::optional<State> value{};
  int64_t acknowledged = 0;  // the revision of an order
};
struct Owners {
  uint32_t partition = 0;
  std::vector<std::string> ids;
  int64_t controller = 0;  // the create revision of the writer's key in the election
};
// Each name is a participant, followed by its storage.
struct Holders {
  uint32_t partition = 0;
  std::set<std::string> current{};
  std::set<std::string> former{};
  int64_t epoch = 0;
  // In a placement that compares versions:
  std::optional<std::map<std::string, int64_t>> confirmed{};  // the incarnation of each id
  int64_t timeouts = 0;
  bool is_declared = false;  // a holder has named its storage
};
struct Registration {
  std::string participant;
  int64_t incarnation = 0;
  enum class Status : uint8_t { Live, Leaving, Deleted } status = Status::Live;
  std::string storage{};
};
struct Drain {
  std::string participant;
  bool exists = true;
};
struct Candidate {  // in the election of the controller
  int64_t created = 0;
  bool exists = true;
};
struct Slot {
  uint32_t partition = 0;
  std::string state;
  int64_t created = 0;
  bool exists = true;
};
struct FencedWrite {
  uint32_t partition = 0;
  std::string state;
  int64_t token = 0;
};
using Change =
    std::variant<Definition, Order, Report, Owners, Holders, Registration, Drain, Candidate, Slot, FencedWrite>;

}  // namespace stored

struct PlacementRevision {
  int64_t number = 0;
  Instant when;
  std::vector<stored::Change> changes;
  bool by_operator = false;  // the orders come from the operator or a rogue controller
};

// A drain that has ended successfully.
struct PlacementDrain {
  std::string participant;
  Instant began;
  Instant ended;
};

class PlacementStore {
 public:
  explicit PlacementStore(size_t partitions) : owners_(partitions), holders_(partitions) {}

  // Requires ascending revisions.
  void apply(const PlacementRevision& revision);
  // Returns "" if nothing is drained or pending, and each partition has as many replicas as the participants allow, on
  // its owners and in the right states. Otherwise describes what is missing.
  std::string unconverged() const;
  // Declares that only a change of the participants or of the definition can be a reason for the next order.
  void expect_stillness() { expects_no_orders_ = true; }
  const std::vector<std::vector<std::string>>& owners() const { return owners_; }
  // The revisions in which the operator has given up the holders of a partition.
  std::vector<int64_t> accepted_losses(uint32_t partition) const;
  // The revisions in which the partition has skipped holders.
  std::vector<int64_t> timeouts(uint32_t partition) const;
  size_t replicas() const { return definition_.states.size(); }

  // Returns the violations so far, with those of the drains.
  std::vector<Violation> check(const std::vector<PlacementDrain>& drains) const;

 private:
  struct Replica {
    std::optional<stored::State> order;
    std::optional<stored::State> report;
    int64_t pending = 0;  // the revision of an order that is not acknowledged
    bool by_operator = false;
  };
  // A time in which a participant is drained and has no replica. Ends when the participant may have a replica again.
  struct EmptyPeriod {
    Instant from;
    Instant until = Instant::never();
  };
  struct DrainHistory {
    bool exists = false;
    std::optional<Instant> empty_since;
    bool was_absent = false;  // at some time since `empty_since`
    std::vector<EmptyPeriod> earlier;
  };

  // Each overload applies one change to the model.
  void replay(const stored::Definition& change) { definition_ = change; }
  void replay(const stored::Order& change);
  void replay(const stored::Report& change);
  void replay(const stored::Owners& change) { owners_.at(change.partition) = change.ids; }
  void replay(const stored::Holders& change);
  void replay(const stored::Registration& change);
  void replay(const stored::Drain& change);
  void replay(const stored::Candidate& change);
  void replay(const stored::Slot& change);
  void replay(const stored::FencedWrite& change);
  // Begins or ends the EmptyPeriod of each drained participant, after a revision.
  void track_empty_periods();

  void check_controller(const PlacementRevision& revision);
  void check_order(const stored::Order& order, std::span<const stored::Order* const> given);
  void check_throttles(const std::vector<const stored::Order*>& orders);
  bool is_throttled(const stored::Order& order) const;
  // None if the replica's registration has ended.
  std::optional<stored::Registration::Status> status_of(const stored::ReplicaId& replica) const;
  // The name of the replica in stored::Holders.
  std::string holder_name(const stored::ReplicaId& id) const;
  bool is_holder(const stored::ReplicaId& id) const {
    return holders_.at(id.partition).current.contains(holder_name(id));
  }
  // Whether the replica is a holder and, if versions are compared, its present registration is known to have all
  // writes.
  bool is_confirmed(const stored::ReplicaId& id) const;
  Replica replica(const stored::ReplicaId& id) const;
  std::vector<std::string> describe_partition(uint32_t partition) const;
  std::string unconverged(uint32_t partition) const;
  void add_violation(const char* rule, uint32_t partition, const std::string& what);

  stored::Definition definition_;
  std::vector<std::vector<std::string>> owners_;
  std::vector<stored::Holders> holders_;
  std::map<uint32_t, std::vector<int64_t>> accepted_losses_;
  std::map<uint32_t, std::vector<int64_t>> timeouts_;
  std::map<std::pair<std::string, int64_t>, std::string> storages_;  // of all registrations so far
  std::map<stored::ReplicaId, Replica> replicas_;                    // with an order or a report
  std::map<std::pair<std::string, int64_t>, stored::Registration::Status> registrations_;
  std::map<std::string, DrainHistory> drained_;
  std::set<int64_t> candidates_;                                // create revisions; the lowest one leads
  std::set<std::tuple<uint32_t, std::string, int64_t>> slots_;  // partition, state, fencing token
  bool expects_no_orders_ = false;
  int64_t revision_ = 0;  // the one in apply(), as the next two fields
  Instant when_;
  bool by_operator_ = false;
  Findings findings_;
};

}  // namespace witan::verify
