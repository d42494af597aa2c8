// Model: a checked state model, with the next hop between any two states.
//
// The usual model is offline <-> replica <-> primary. A *hop* is one transition. A *bound* limits the replicas of a
// partition in a state, such as 1 for the primary, and each of these replicas needs a lock key, a *slot*.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "foundation/base/result.h"

namespace witan::placement {

using StateId = uint8_t;  // the index in the model's states

inline constexpr size_t kMaxStates = 16;
inline constexpr size_t kMaxReplicas = 16;  // the conditions of a controller's step must fit into one transaction
inline constexpr std::string_view kErrorName = "error";

struct ModelState {
  std::string name;
  uint32_t bound = 0;  // 0: none

  friend bool operator==(const ModelState&, const ModelState&) = default;
};
using ModelTransitions = std::vector<std::pair<std::string, std::string>>;

// The states are in the order of witan::StateModel: those with a bound, the resting state, those that a replica only
// passes through, and the initial state.
class Model {
 public:
  // Errors: Invalid, with the wrong state or the missing path.
  static Result<Model> make(std::vector<ModelState> states, ModelTransitions transitions);
  // offline <-> `other` <-> `top`, where `top` has the bound 1. Without `top`: offline <-> `other`.
  static Model chain(const std::string& other, const std::string& top = {});

  const std::vector<ModelState>& states() const { return states_; }
  const ModelTransitions& transitions() const { return transitions_; }
  const std::string& name(StateId state) const { return states_[state].name; }
  std::optional<StateId> find(std::string_view name) const;

  StateId initial() const { return static_cast<StateId>(states_.size() - 1); }
  // The state of the replicas that have no state with a bound; initial() in a model without such a state.
  StateId resting() const { return resting_; }
  bool is_bounded(StateId state) const { return state < resting_; }
  bool has_primary() const { return resting_ > 0; }
  // Whether a replica in the state counts as one of its partition's replicas.
  bool serves(StateId state) const { return state <= resting_ && state != initial(); }
  // Whether a replica can serve without a slot, and so can copy from the replica that it replaces.
  bool has_standby() const { return serves(resting_); }
  // Whether a replica must be a holder, or begin an epoch, to enter a state with a bound.
  bool promotes_holders() const { return has_primary() && has_standby(); }
  size_t most_replicas() const;
  // One for each state with a bound.
  std::vector<uint32_t> bounds() const;
  // The state of an order, if the model has the state and its slot.
  std::optional<StateId> find(std::string_view name, uint32_t slot) const;

  // The first state after `from` on the path to `to`. No path passes through a state with a bound. No path between two
  // states that serve passes through initial(), if resting() serves. Requires: distance(from, to) > 0,
  // which holds for different states if `to` serves or is initial().
  StateId next(StateId from, StateId to) const { return paths_[from * states_.size() + to].next; }
  size_t distance(StateId from, StateId to) const { return paths_[from * states_.size() + to].length; }

  friend bool operator==(const Model& a, const Model& b) {
    return a.states_ == b.states_ && a.transitions_ == b.transitions_;
  }

 private:
  struct Path {
    StateId next = 0;
    uint8_t length = 0;  // 0: from a state to itself, or there is no path
  };

  Model() = default;
  Result<> find_paths(const std::vector<std::pair<StateId, StateId>>& edges);

  std::vector<ModelState> states_;
  ModelTransitions transitions_;
  StateId resting_ = 0;
  std::vector<Path> paths_;
};

}  // namespace witan::placement
