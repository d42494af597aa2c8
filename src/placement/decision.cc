#include "placement/decision.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include "base/planted.h"

namespace witan::placement {
namespace {

// One call of decide(). Selects the wanted replicas, gives each state with a bound to replicas that are ready for it,
// and then derives the hops.
class Decision {
 public:
  Decision(const Definition& definition, const Situation& situation)
      : model_(definition.model), replicas_(static_cast<size_t>(definition.replicas)),
        least_(definition.least_replicas()), situation_(situation), all_(situation.candidates), intents_(all_.size()),
        taken_(situation.taken) {}

  std::vector<Directive> run() && {
    select_wanted();
    size_t position = 0;
    for (StateId state = 0; model_.is_bounded(state); ++state) {
      const size_t places = std::min<size_t>(model_.states()[state].bound, replicas_ - position);
      give(state, position, places);
      position += places;
    }
    repair();
    promote();
    demote();
    add();
    drop();
    return std::move(orders_);
  }

 private:
  struct Intent {
    bool wanted = false;          // should have a replica
    std::optional<StateId> role;  // the state with a bound that the replica should have
    std::optional<StateId> told;  // by this decision
  };

  template <class Test>
  size_t count(Test test) const {
    size_t found = 0;
    for (size_t i = 0; i < all_.size(); ++i) found += test(i) ? 1 : 0;
    return found;
  }
  // The candidate with the lowest rank, among those that pass the test.
  template <class Test, class Rank>
  std::optional<size_t> best(Test test, Rank rank) const {
    std::optional<size_t> found;
    for (size_t i = 0; i < all_.size(); ++i) {
      if (test(i) && (!found || rank(i) < rank(*found))) found = i;
    }
    return found;
  }

  StateId heading(size_t i) const { return intents_[i].told.value_or(all_[i].heading()); }
  bool is_busy(size_t i) const { return all_[i].pending || intents_[i].told; }
  bool is_free(size_t i) const { return !is_busy(i) && !all_[i].failed; }
  bool is_usable(size_t i) const { return all_[i].standing == Standing::Usable; }
  // Whether the replica serves, and is not told to stop serving.
  bool is_up(size_t i) const { return model_.serves(all_[i].state) && model_.serves(heading(i)); }
  bool has_replica(size_t i) const { return all_[i].state != model_.initial() || is_busy(i); }
  bool has_standby() const { return model_.serves(model_.resting()); }
  // Whether waiting can give the partition more usable replicas.
  bool has_prospect() const {
    return situation_.planning ||
           count([&](size_t i) { return intents_[i].wanted && !all_[i].failed && (!is_up(i) || all_[i].pending); }) > 0;
  }

  // ---- Goals

  // The usable targets, and others as stand-ins while the partition has fewer than its minimum.
  void select_wanted() {
    for (size_t i = 0; i < all_.size(); ++i) intents_[i].wanted = is_usable(i) && all_[i].position;
    for (size_t have = count([&](size_t i) { return intents_[i].wanted; }); have < least_; ++have) {
      const auto stand_in = best([&](size_t i) { return is_usable(i) && !intents_[i].wanted && !all_[i].yields; },
                                 [&](size_t i) { return std::pair(!is_up(i), heading(i)); });
      if (!stand_in) return;
      intents_[*stand_in].wanted = true;
    }
  }

  // A replica that has to be copied first is not ready, so that the present holder keeps the state until then.
  bool is_ready(size_t i, StateId state) const {
    const Candidate& each = all_[i];
    if (each.failed || intents_[i].role) return false;
    if (each.heading() == state) return each.standing != Standing::Leaving || has_prospect();
    if (each.standing == Standing::Leaving) return false;
    if (!has_standby()) return intents_[i].wanted && !each.pending;
    const bool is_on_its_way = !model_.serves(each.heading()) && each.heading() != model_.initial() &&
                               model_.distance(each.heading(), state) < model_.distance(model_.resting(), state);
    return is_on_its_way || (model_.serves(each.state) && !each.pending);
  }

  // The targets at the state's positions get the state if they are ready. Otherwise the present holders keep it, or the
  // nearest replicas stand in.
  void give(StateId state, size_t position, size_t places) {
    const auto rank = [&](size_t i) {
      const Candidate& each = all_[i];
      const bool is_meant = is_usable(i) && each.position >= position && each.position < position + places;
      return std::tuple(!is_meant, each.standing, model_.distance(each.heading(), state), each.heading(),
                        !intents_[i].wanted, each.primaries);
    };
    for (size_t left = places; left > 0; --left) {
      const auto next = best([&](size_t i) { return is_ready(i, state); }, rank);
      if (next) intents_[*next].role = state;
    }
  }

  // ---- Orders

  void tell(size_t i, StateId state, Urgency urgency, Reason reason = Reason::Assigned, uint32_t slot = 0) {
    intents_[i].told = state;
    orders_.push_back({i, state, slot, reason, is_usable(i) ? urgency : Urgency::Immediate});
  }

  void repair() {
    for (size_t i = 0; i < all_.size(); ++i) {
      const Candidate& each = all_[i];
      if (each.stuck) {
        tell(i, each.failed ? model_.resting() : each.state, Urgency::Immediate);
      } else if (each.failed && !each.pending && !intents_[i].wanted && each.ordered != model_.initial()) {
        tell(i, model_.initial(), Urgency::Balance, Reason::Stopped);
      }
    }
  }

  std::optional<uint32_t> take_slot(StateId state) {
    for (uint32_t number = 0; number < model_.states()[state].bound; ++number) {
      if (std::ranges::count(taken_, Situation::Slot{state, number}) > 0) continue;
      taken_.push_back({state, number});
      return number;
    }
    return {};
  }

  void promote() {
    for (size_t i = 0; i < all_.size(); ++i) {
      const StateId from = all_[i].state;
      if (!is_free(i) || !intents_[i].role || *intents_[i].role == from) continue;
      const StateId hop = model_.next(from, *intents_[i].role);
      const Urgency urgency = from == model_.initial() ? Urgency::Offline : Urgency::Immediate;
      if (!model_.is_bounded(hop)) {
        if (!model_.is_bounded(from)) tell(i, hop, urgency);
      } else if (const std::optional<uint32_t> slot = take_slot(hop)) {
        tell(i, hop, urgency, Reason::Assigned, *slot);
      }
    }
  }

  // One holder at a time, so that a partition never gives up more than one place. A holder that should have another
  // state with a bound steps down, too, because two such holders could wait for each other's slots.
  void demote() {
    const auto changes_place = [&](size_t i) {
      return is_busy(i) && (model_.is_bounded(all_[i].state) || model_.is_bounded(heading(i)));
    };
    if (count(changes_place) > 0) return;
    const auto holder = best(
        [&](size_t i) { return is_free(i) && model_.is_bounded(all_[i].state) && intents_[i].role != all_[i].state; },
        [&](size_t i) { return std::pair(is_usable(i), all_[i].state); });
    if (!holder) return;
    const StateId hop = model_.next(all_[*holder].state, model_.resting());
    tell(*holder, hop, Urgency::Balance, hop == model_.initial() ? Reason::Stopped : Reason::Assigned);
  }

  // Brings replicas to the resting state. In a partition without replicas the primary goes first, because another
  // replica that finished earlier would stand in and hand over again. That replica gets the order for its whole path.
  void add() {
    if (!has_standby()) return;
    const size_t up = count([&](size_t i) { return is_up(i); });
    const size_t staying = count([&](size_t i) { return is_up(i) && is_usable(i); });
    const Urgency urgency = up == 0 ? Urgency::Offline : staying < replicas_ ? Urgency::Short : Urgency::Balance;
    const bool one_by_one = up == 0 && model_.has_primary();
    const auto is_due = [&](size_t i) {
      return intents_[i].wanted && !intents_[i].role && is_free(i) && !model_.serves(all_[i].state);
    };
    const auto rank = [&](size_t i) { return std::pair(!has_replica(i), all_[i].position.value_or(kMaxReplicas)); };
    while (const std::optional<size_t> next = best(is_due, rank)) {
      if (one_by_one && count([&](size_t i) { return intents_[i].wanted && is_busy(i); }) > 0) return;
      if (!has_replica(*next) && count([&](size_t i) { return has_replica(i); }) > replicas_) return;
      const std::optional<uint32_t> slot = one_by_one ? take_slot(0) : std::nullopt;
      tell(*next, slot ? 0 : model_.next(all_[*next].state, model_.resting()), urgency, Reason::Assigned,
           slot.value_or(0));
    }
  }

  // The replicas that must serve elsewhere before this one goes.
  size_t needed_without(size_t i) const {
    if (all_[i].yields) return situation_.targets;
    if (is_usable(i) || situation_.planning) return replicas_;
    return all_[i].position ? least_ : std::max(least_, situation_.targets);
  }

  void drop() {
    const bool roles_filled =
        count([&](size_t i) { return intents_[i].role && (is_busy(i) || intents_[i].role != all_[i].state); }) == 0;
    for (size_t i = 0; i < all_.size(); ++i) {
      const Candidate& each = all_[i];
      if (intents_[i].wanted || intents_[i].role || !is_free(i) || !has_replica(i) || model_.is_bounded(each.state))
        continue;
      const size_t others = count([&](size_t j) { return j != i && is_up(j); });
      // Two drained replicas may count each other, because the second one then has to wait.
      const Standing worst = std::min(each.standing, Standing::Drained);
      const size_t staying = count([&](size_t j) { return j != i && is_up(j) && all_[j].standing <= worst; });
      const size_t lasting = count([&](size_t j) { return j != i && is_up(j) && is_usable(j); });
      const bool is_replaced = staying >= needed_without(i) || planted(Bug::DropBeforeAdd);
      const bool cannot_wait = each.standing == Standing::Leaving && (others >= replicas_ || !has_prospect());
      if (model_.serves(each.state) && !(roles_filled && (is_replaced || cannot_wait))) continue;
      const bool for_good = !each.position && (lasting >= replicas_ || planted(Bug::DropBeforeAdd));
      tell(i, model_.next(each.state, model_.initial()), Urgency::Balance,
           for_good ? Reason::Dropped : Reason::Stopped);
    }
  }

  const Model& model_;
  const size_t replicas_;
  const size_t least_;
  const Situation& situation_;
  const std::vector<Candidate>& all_;
  std::vector<Intent> intents_;  // for each candidate
  std::vector<Situation::Slot> taken_;
  std::vector<Directive> orders_;
};

}  // namespace

size_t shortage(const Definition& definition, const Situation& situation) {
  const auto usable =
      static_cast<size_t>(std::ranges::count(situation.candidates, Standing::Usable, &Candidate::standing));
  return definition.least_replicas() - std::min(usable, definition.least_replicas());
}

std::vector<Directive> decide(const Definition& definition, const Situation& situation) {
  return Decision(definition, situation).run();
}

}  // namespace witan::placement
