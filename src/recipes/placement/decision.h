// decide(): the next orders for the replicas of one partition. A pure function of the placement's controller.
//
// The planner says where the replicas should be: the *target*, a list of participants with the primary first. decide()
// compares the target with the present replicas, and returns the orders that are safe now. The controller calls
// decide() again after each change, so a move takes several calls: add the new replica, wait for its copy, demote the
// old primary, promote the new one, drop the old replica.
//
//   order     tells one replica which state to enter
//   state     numbered from the highest. In the usual model: 0 primary, 1 replica (*resting*), 2 offline (*initial*)
//   hop       one transition of the state model
//   slot      a lock key. A state with a *bound* of n, such as the primary with 1, has n slots
//   holder    a participant that is recorded as having the partition's data, like a member of Kafka's ISR
//   strict    the primary maintains the holders, and only an operator can give up the last holder
//   epoch     increases when a partition starts without a holder. The *founder* is the replica that starts it
//   stand-in  a temporary replica outside the target
//
// The guarantees are P4, P5 and P7 of docs/internals/guarantees/placement.md.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

#include "recipes/placement/model.h"
#include "recipes/placement/records.h"

namespace witan::placement {

// Whether a live participant may get and keep replicas, best first.
enum class Availability : uint8_t {
  Usable,
  Drained,  // keeps a replica as long as the partition needs it
  Leaving,  // stops soon in any case
};

// A live participant that has a replica or the data of the partition, or is usable and may get a replica.
struct Candidate {
  Availability availability = Availability::Usable;
  std::optional<size_t> position{};  // the index in the target; none: not in the target
  StateId state = 0;                 // the initial state without a replica, and in the error state
  bool failed = false;               // the error state
  std::optional<StateId> ordered{};  // the last order
  bool pending = false;              // the replica has not carried out `ordered` yet
  bool stuck = false;                // the replica cannot follow its order, which is unreadable or needs a denied slot
  bool yields = false;               // the planner has given the replica's room to another partition
  double primaries = 0;              // the participant's number of primaries, divided by its weight
  std::optional<size_t> holder{};    // the index in Holders::current
  std::optional<size_t> former{};    // the rank of its data among the former holders; 0 is the newest
  bool founder = false;              // the pending order lets the replica begin the next epoch
  // In a placement that compares versions:
  bool unconfirmed = false;  // a holder that does not count before it has copied, or has won a comparison
  bool barred = false;       // a holder that must not be the primary
  bool held_back = false;    // must not go up to copy

  // The state that the replica has or is entering.
  StateId heading() const { return pending && ordered ? *ordered : state; }
};

// The facts about one partition that decide() needs.
struct DecisionInput {
  struct Slot {
    StateId state = 0;
    uint32_t number = 0;

    friend bool operator==(const Slot&, const Slot&) = default;
  };
  // A holder of a strict placement that has no replica, and is not meant to get a replica back soon.
  struct IdleHolder {
    size_t holder = 0;  // the index in Holders::current
    size_t needed = 0;  // the holders that must be up before this holder is retired
  };
  std::vector<Candidate> candidates;
  std::vector<Slot> taken;  // held, or named by a pending order
  size_t targets = 0;       // the size of the target, including absent participants
  bool planning = false;    // the target is about to change
  std::vector<IdleHolder> idle_holders{};
  bool may_begin_epoch = false;  // no holder is present or awaited
  bool awaits_holder = false;    // no holder is present, and the partition waits for one
  bool comparing = false;        // the holders are being asked for their versions (comparison.h)
};

// The priority of an order at the throttles, which limit the concurrent transitions. Most urgent first.
enum class Urgency : uint8_t {
  Immediate,  // does not wait for the throttles
  Offline,    // no replica serves the partition
  Short,      // the partition has too few replicas that stay
  Balance,    // the order only improves the distribution, or cleans up
};

// An order before it is stored: the candidate should enter `state`.
struct Directive {
  size_t candidate = 0;  // the index in DecisionInput::candidates
  StateId state = 0;
  uint32_t slot = 0;
  Reason reason = Reason::Assigned;
  Urgency urgency = Urgency::Balance;
  std::optional<size_t> retire{};  // Order::retire, as an index in Holders::current
  bool repeats_copy = false;       // takes a replica offline because the replica has not become a holder
};

// The number of further usable candidates that the partition needs for Definition::least_replicas(). A failed replica
// is not replaced, because a transition that fails everywhere would otherwise go from participant to participant.
size_t shortage(const Definition& definition, const DecisionInput& input);

// Returns at most one order for each candidate. Any subset of the orders is safe.
std::vector<Directive> decide(const Definition& definition, const DecisionInput& input);

}  // namespace witan::placement
