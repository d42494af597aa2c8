// PlacementStore: replays the committed history of one placement, and checks each revision. The rules:
//
//   fenced       a write that is fenced by a role commits only while the role's slot exists
//   controller   each write of a partition's owners or orders comes from the controller that leads at its revision
//   dropped      a serving replica is dropped only while `replicas` others serve
//   holders      the record does not name a dropped replica, and only the operator removes the last holder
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
  size_t least = 1;
  size_t throttle = 1;
  size_t total_throttle = 1;
  bool maintenance = false;
  bool strict = false;
};
struct ReplicaId {
  uint32_t partition = 0;
  std::string participant;
  int64_t incarnation = 0;
  friend auto operator<=>(const ReplicaId&, const ReplicaId&) = default;
};
struct State {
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
  void expect_stillness() { still_ = true; }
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
  struct Emptiness {
    Instant from;
    Instant until = Instant::never();
  };
  struct Drained {
    bool exists = false;
    std::optional<Instant> empty_since;
    bool was_absent = false;  // at some time since `empty_since`
    std::vector<Emptiness> earlier;
  };

  void take(const stored::Definition& change) { definition_ = change; }
  void take(const stored::Order& change);
  void take(const stored::Report& change);
  void take(const stored::Owners& change) { owners_.at(change.partition) = change.ids; }
  void take(const stored::Holders& change);
  void take(const stored::Registration& change);
  void take(const stored::Drain& change);
  void take(const stored::Candidate& change);
  void take(const stored::Slot& change);
  void take(const stored::FencedWrite& change);
  void follow_drains();

  void check_controller(const PlacementRevision& revision);
  void check_order(const stored::Order& order, std::span<const stored::Order* const> given);
  void check_throttles(const std::vector<const stored::Order*>& orders);
  bool is_throttled(const stored::Order& order) const;
  std::optional<stored::Registration::Status> status_of(const stored::ReplicaId& replica) const;
  // The name of the replica in stored::Holders.
  std::string holder_name(const stored::ReplicaId& id) const;
  bool is_holder(const stored::ReplicaId& id) const {
    return holders_.at(id.partition).current.contains(holder_name(id));
  }
  // Whether the replica is a holder that has no copy to repeat.
  bool is_confirmed(const stored::ReplicaId& id) const;
  Replica replica(const stored::ReplicaId& id) const;
  std::vector<std::string> describe_partition(uint32_t partition) const;
  std::string unconverged(uint32_t partition) const;
  void add(const char* rule, uint32_t partition, const std::string& what);

  stored::Definition definition_;
  std::vector<std::vector<std::string>> owners_;
  std::vector<stored::Holders> holders_;
  std::map<uint32_t, std::vector<int64_t>> accepted_losses_;
  std::map<uint32_t, std::vector<int64_t>> timeouts_;
  std::map<std::pair<std::string, int64_t>, std::string> storages_;  // of all registrations so far
  std::map<stored::ReplicaId, Replica> replicas_;                    // with an order or a report
  std::map<std::pair<std::string, int64_t>, stored::Registration::Status> registrations_;
  std::map<std::string, Drained> drained_;
  std::set<int64_t> candidates_;
  std::set<std::tuple<uint32_t, std::string, int64_t>> slots_;
  bool still_ = false;
  int64_t revision_ = 0;  // the one in apply(), as the next two fields
  Instant when_;
  bool by_operator_ = false;
  Findings findings_;
};

}  // namespace witan::verify
