// The controller's rule for one partition: the next orders, from the target and the present replicas (P4, P5, P7).
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

#include "recipes/placement/model.h"
#include "recipes/placement/records.h"

namespace witan::placement {

// The fitness of a live participant for replicas, best first.
enum class Standing : uint8_t {
  Usable,
  Drained,  // keeps a replica as long as the partition needs it
  Leaving,  // stops soon in any case
};

// A live participant that has a replica or the data of the partition, or is usable and may get a replica.
struct Candidate {
  Standing standing = Standing::Usable;
  std::optional<size_t> position{};  // in the target
  StateId state = 0;                 // the initial state without a replica, and in the error state
  bool failed = false;               // the error state
  std::optional<StateId> ordered{};  // the last order
  bool pending = false;              // the replica has not carried out `ordered` yet
  bool stuck = false;                // the replica cannot follow its order, which is unreadable or needs a denied slot
  bool yields = false;               // the planner has given the replica's room to another partition
  double primaries = 0;              // of all partitions, divided by the weight
  std::optional<size_t> holder{};    // the index in Holders::current
  std::optional<size_t> former{};    // the index in Holders::former
  bool founder = false;              // the pending order lets the replica begin the next epoch
  // In a placement that compares versions:
  bool unconfirmed = false;  // a holder that does not count before it has copied, or has won a comparison
  bool barred = false;       // a holder that must not be the primary
  bool held_back = false;    // must not go up to copy

  // The state that the replica has or is entering.
  StateId heading() const { return pending && ordered ? *ordered : state; }
};

struct Situation {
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
  size_t targets = 0;       // also the absent ones
  bool planning = false;    // the target is about to change
  std::vector<IdleHolder> idle_holders{};
  bool may_begin_epoch = false;  // no holder is present or awaited
  bool comparing = false;        // any holder may turn out to have the newest data
};

// Most urgent first.
enum class Urgency : uint8_t {
  Immediate,  // does not wait for the throttles
  Offline,    // no replica serves the partition
  Short,      // the partition has too few replicas that stay
  Balance,
};

struct Directive {
  size_t candidate = 0;
  StateId state = 0;
  uint32_t slot = 0;
  Reason reason = Reason::Assigned;
  Urgency urgency = Urgency::Balance;
  std::optional<size_t> retire{};  // Order::retire, as an index in Holders::current
  bool repeats_copy = false;       // takes a replica offline because the replica has not become a holder
};

// The number of further usable candidates that the partition needs for Definition::least_replicas(). A failed replica
// is not replaced, because a transition that fails everywhere would otherwise go from participant to participant.
size_t shortage(const Definition& definition, const Situation& situation);

// Returns at most one order for each candidate. Any subset of the orders is safe.
std::vector<Directive> decide(const Definition& definition, const Situation& situation);

}  // namespace witan::placement
