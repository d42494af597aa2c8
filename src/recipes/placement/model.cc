#include "recipes/placement/model.h"

#include <algorithm>

#include <fmt/format.h>

namespace witan::placement {
namespace {

constexpr size_t kMaxStateName = 32;

Result<> check_states(const std::vector<ModelState>& states) {
  if (states.size() < 2 || states.size() > kMaxStates) {
    return fail(Code::Invalid, fmt::format("a state model needs 2 to {} states", kMaxStates));
  }
  for (size_t i = 0; i < states.size(); ++i) {
    const std::string& name = states[i].name;
    if (name.empty() || name.size() > kMaxStateName || name == kErrorName ||
        name.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789_-") != std::string::npos) {
      return fail(Code::Invalid,
                  fmt::format("the name of state {} must have 1 to {} of a-z, 0-9, '_' and '-', and must "
                              "not be \"error\"",
                              i + 1, kMaxStateName));
    }
    if (std::ranges::count(states, name, &ModelState::name) > 1) {
      return fail(Code::Invalid, fmt::format("the model has the state {} twice", name));
    }
    if (states[i].bound > kMaxReplicas) {
      return fail(Code::Invalid, fmt::format("the bound of the state {} must be between 0 and {}", name, kMaxReplicas));
    }
    if (states[i].bound > 0 && (i + 1 == states.size() || (i > 0 && states[i - 1].bound == 0))) {
      return fail(Code::Invalid, fmt::format("the state {} has a bound, so it must come before all states without one, "
                                             "and the last state must have none",
                                             name));
    }
  }
  return {};
}

}  // namespace

Result<Model> Model::make(std::vector<ModelState> states, ModelTransitions transitions) {
  TRY(check_states(states));
  if (transitions.size() > kMaxStates * kMaxStates) return fail(Code::Invalid, "the model has too many transitions");
  Model model;
  model.states_ = std::move(states);
  model.transitions_ = std::move(transitions);
  model.resting_ =
      static_cast<StateId>(std::ranges::find(model.states_, 0U, &ModelState::bound) - model.states_.begin());
  std::vector<std::pair<StateId, StateId>> edges;
  for (const auto& [from, to] : model.transitions_) {
    const std::optional<StateId> source = model.find(from);
    const std::optional<StateId> target = model.find(to);
    if (!source || !target || source == target) {
      return fail(Code::Invalid,
                  fmt::format("transition {} must name two different states of the model", edges.size() + 1));
    }
    edges.emplace_back(*source, *target);
  }
  TRY(model.find_paths(edges));
  return model;
}

Model Model::chain(const std::string& other, const std::string& top) {
  std::vector<ModelState> states{{other}, {"offline"}};
  ModelTransitions transitions{{"offline", other}, {other, "offline"}};
  if (!top.empty()) {
    states.insert(states.begin(), {top, 1});
    transitions.insert(transitions.end(), {{other, top}, {top, other}});
  }
  return make(std::move(states), std::move(transitions)).value();
}

// A breadth-first search backwards from each destination. A path must not pass through a state with a bound, because it
// would wait for a slot that the controller has not reserved.
Result<> Model::find_paths(const std::vector<std::pair<StateId, StateId>>& edges) {
  const auto count = static_cast<StateId>(states_.size());
  paths_.resize(size_t{count} * count);
  for (StateId to = 0; to < count; ++to) {
    std::vector<StateId> reached{to};
    for (size_t i = 0; i < reached.size(); ++i) {
      const StateId via = reached[i];
      if (via != to && (is_bounded(via) || (via == initial() && serves(to) && serves(resting_)))) continue;
      for (const auto& [from, target] : edges) {
        if (target != via || std::ranges::count(reached, from) > 0) continue;
        paths_[from * count + to] = {via, static_cast<uint8_t>(distance(via, to) + 1)};
        reached.push_back(from);
      }
    }
    for (StateId from = 0; from < count; ++from) {
      // An intermediate state is never a final destination, so it need not be reachable from every state.
      if (from == to || distance(from, to) > 0 || !(serves(to) || to == initial())) continue;
      return fail(Code::Invalid,
                  fmt::format("the model has no path from {} to {}: add a transition. A path may not pass "
                              "through a state with a bound, nor through {} between two states that serve",
                              name(from), name(to), name(initial())));
    }
  }
  return {};
}

std::optional<StateId> Model::find(std::string_view name) const {
  const auto found = std::ranges::find(states_, name, &ModelState::name);
  return found == states_.end() ? std::nullopt : std::optional(static_cast<StateId>(found - states_.begin()));
}

std::optional<StateId> Model::find(std::string_view name, uint32_t slot) const {
  const std::optional<StateId> state = find(name);
  return state && slot < std::max(states_[*state].bound, 1U) ? state : std::nullopt;
}

std::vector<uint32_t> Model::bounds() const {
  std::vector<uint32_t> all;
  for (StateId state = 0; is_bounded(state); ++state) all.push_back(states_[state].bound);
  return all;
}

size_t Model::most_replicas() const {
  size_t bounds = 0;
  for (const ModelState& state : states_) bounds += state.bound;
  return serves(resting_) ? kMaxReplicas : std::min(bounds, kMaxReplicas);
}

}  // namespace witan::placement
