#include "recipes/placement/decision.h"

#include <algorithm>
#include <functional>
#include <tuple>
#include <utility>

#include "foundation/base/check.h"
#include "foundation/base/planted.h"

namespace witan::placement {
namespace {

// One call of decide(). Selects the wanted replicas, gives each state with a bound to replicas that are ready for it,
// and then derives the hops.
class Decision {
 public:
  Decision(const Definition& definition, const Situation& situation)
      : model_(definition.model), replicas_(static_cast<size_t>(definition.replicas)),
        least_(definition.least_replicas()), min_holders_(static_cast<size_t>(definition.min_holders)),
        strictness_(definition.strictness), situation_(situation), all_(situation.candidates), intents_(all_.size()),
        taken_(situation.taken) {}

  std::vector<Directive> run() && {
    select_wanted();
    size_t position = 0;
    for (StateId state = 0; model_.is_bounded(state); ++state) {
      const size_t places = std::min<size_t>(model_.states()[state].bound, replicas_ - position);
      give(state, position, places);
      position += places;
    }
    // A replica gets only one order, so the earlier rules win. The rules that add come before those that take away.
    repair();
    promote();
    start();
    add();
    demote();
    drop();
    repeat_copies();
    retire_idle_holders();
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

  // In all functions, `i` is the index of a candidate. States are numbered from the best, so state 0 is the primary.
  StateId heading(size_t i) const { return intents_[i].told.value_or(all_[i].heading()); }
  bool is_busy(size_t i) const { return all_[i].pending || intents_[i].told; }
  bool is_free(size_t i) const { return !is_busy(i) && !all_[i].failed; }
  bool is_usable(size_t i) const { return all_[i].standing == Standing::Usable; }
  // Whether the replica serves, and is not told to stop serving.
  bool serves(size_t i) const { return model_.serves(all_[i].state) && model_.serves(heading(i)); }
  // Only a replica with the data counts for the partition.
  bool is_up(size_t i) const { return serves(i) && has_data(i); }
  bool has_data(size_t i) const { return all_[i].holder && !all_[i].unconfirmed; }
  size_t count_up() const {
    return count([&](size_t i) { return is_up(i); });
  }
  bool is_strict() const { return strictness_ == Strictness::Strict; }
  // The replica that is the primary, and is not told to step down.
  std::optional<size_t> primary() const {
    return best([&](size_t i) { return is_up(i) && all_[i].state == 0 && heading(i) == 0; }, std::identity());
  }
  bool has_replica(size_t i) const { return all_[i].state != model_.initial() || is_busy(i); }
  bool has_standby() const { return model_.has_standby(); }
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
                                 [&](size_t i) { return std::tuple(!is_up(i), heading(i), !all_[i].holder); });
      if (!stand_in) return;
      intents_[*stand_in].wanted = true;
    }
  }

  // A replica that has to be copied first is not ready, so that the present occupant keeps the state until then.
  bool is_ready(size_t i, StateId state) const {
    const Candidate& each = all_[i];
    if (each.failed || each.barred || intents_[i].role) return false;
    if (model_.promotes_holders() && !each.holder && !each.founder) return false;
    if (each.heading() == state) return each.standing != Standing::Leaving || has_prospect();
    if (each.standing == Standing::Leaving) return false;
    if (!has_standby()) return intents_[i].wanted && !each.pending;
    const bool is_on_its_way = !model_.serves(each.heading()) && each.heading() != model_.initial() &&
                               model_.distance(each.heading(), state) < model_.distance(model_.resting(), state);
    return is_on_its_way || (model_.serves(each.state) && !each.pending);
  }

  // The targets at the state's positions get the state if they are ready. Otherwise the present occupants keep it, or
  // the nearest replicas stand in.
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
    CHECK(!intents_[i].told, "a replica gets two orders in one decision");
    intents_[i].told = state;
    orders_.push_back({i, state, slot, reason, is_usable(i) ? urgency : Urgency::Immediate});
  }

  // Whether a failed replica would be started again for its data, and so would fail again and again if it were reset.
  bool is_needed_for_data(size_t i) const {
    if (!has_standby()) return false;
    if (all_[i].holder) return count_up() < (is_strict() ? least_ : 1);
    return all_[i].former && is_usable(i) && count_up() == 0;
  }

  // Replaces the orders that cannot be followed, and takes away the failed replicas that are not wanted.
  void repair() {
    for (size_t i = 0; i < all_.size(); ++i) {
      const Candidate& each = all_[i];
      if (each.stuck) {
        tell(i, each.failed ? model_.resting() : each.state, Urgency::Immediate);
      } else if (each.failed && !each.pending && !intents_[i].wanted && each.ordered != model_.initial() &&
                 !is_needed_for_data(i)) {
        tell(i, model_.initial(), Urgency::Balance, Reason::Stopped);
      }
    }
  }

  // Reserves the first free slot of a state with a bound. A replica without a slot waits for a demotion.
  std::optional<uint32_t> take_slot(StateId state) {
    for (uint32_t number = 0; number < model_.states()[state].bound; ++number) {
      if (std::ranges::count(taken_, Situation::Slot{state, number}) > 0) continue;
      taken_.push_back({state, number});
      return number;
    }
    return {};
  }

  // Moves each replica that has a role one hop towards that role. demote() takes the hops out of bounded states.
  void promote() {
    for (size_t i = 0; i < all_.size(); ++i) {
      const StateId from = all_[i].state;
      if (!is_free(i) || !intents_[i].role || *intents_[i].role == from) continue;
      const StateId hop = model_.next(from, *intents_[i].role);
      const Urgency urgency = from == model_.initial() ? Urgency::Offline : Urgency::Immediate;
      if (!model_.is_bounded(hop)) {
        if (!model_.is_bounded(from)) tell(i, hop, urgency);
        continue;
      }
      const std::optional<uint32_t> slot = take_slot(hop);
      if (slot) tell(i, hop, urgency, Reason::Assigned, *slot);
    }
  }

  // One replica at a time, so that a partition never gives up more than one place. A replica that should have another
  // state with a bound steps down, too, because two such replicas could wait for each other's slots.
  void demote() {
    const auto changes_place = [&](size_t i) {
      return is_busy(i) && (model_.is_bounded(all_[i].state) || model_.is_bounded(heading(i)));
    };
    if (count(changes_place) > 0) return;
    const auto next = best(
        [&](size_t i) { return is_free(i) && model_.is_bounded(all_[i].state) && intents_[i].role != all_[i].state; },
        [&](size_t i) { return std::pair(is_usable(i), all_[i].state); });
    if (!next) return;
    // A hand-over for evenness can wait, so that the running copies keep their source.
    const auto copies = [&](size_t i) { return intents_[i].wanted && is_busy(i) && !has_data(i); };
    if (next == primary() && is_usable(*next) && !all_[*next].barred && count(copies) > 0) return;
    const StateId hop = model_.next(all_[*next].state, model_.resting());
    tell(*next, hop, Urgency::Balance, hop == model_.initial() ? Reason::Stopped : Reason::Assigned);
  }

  // The holder that comes online first, whatever the target says. The holders of a strict placement are equally good.
  // Elsewhere the first holder was the last primary.
  std::optional<size_t> first_holder() const {
    const auto can_start = [&](size_t i) {
      return all_[i].holder && !all_[i].barred && is_free(i) && all_[i].standing != Standing::Leaving;
    };
    return best(can_start, [&](size_t i) {
      const bool has_latest = !is_strict() && model_.has_primary() && all_[i].holder == 0U;
      return std::tuple(!has_latest, !has_replica(i), all_[i].standing, all_[i].position.value_or(kMaxReplicas));
    });
  }

  // The replica that begins an epoch: the latest former holder, or else the replica that has come the farthest.
  std::optional<size_t> founder() const {
    const auto can_start = [&](size_t i) {
      if (all_[i].failed || all_[i].standing == Standing::Leaving) return false;
      return intents_[i].wanted || serves(i) || (all_[i].former && is_usable(i));
    };
    return best(can_start, [&](size_t i) {
      return std::tuple(all_[i].former.value_or(kMaxHolders), is_busy(i), !serves(i), !has_replica(i),
                        all_[i].position.value_or(kMaxReplicas));
    });
  }

  // Brings up the first replica of a partition in which no holder is up. That replica gets the order for its whole path
  // to the primary, and the other replicas wait, because they copy from the primary.
  void start() {
    if (!has_standby() || count([&](size_t i) { return is_up(i) && !all_[i].barred; }) > 0) return;
    const auto is_starting = [&](size_t i) {
      const bool rises = intents_[i].role || (is_busy(i) && heading(i) != model_.initial());
      return all_[i].founder || (all_[i].holder && !all_[i].failed && !all_[i].barred && rises);
    };
    if (count(is_starting) > 0) return;
    if (situation_.may_begin_epoch && !model_.has_primary()) return;  // add() starts all replicas at once.
    const std::optional<size_t> first = situation_.may_begin_epoch ? founder() : first_holder();
    if (!first || !is_free(*first) || model_.is_bounded(all_[*first].state)) return;
    intents_[*first].wanted = true;
    const std::optional<uint32_t> slot = take_slot(0);
    if (slot) {
      tell(*first, 0, serves(*first) ? Urgency::Immediate : Urgency::Offline, Reason::Assigned, *slot);
    } else if (all_[*first].holder) {
      tell(*first, model_.resting(), Urgency::Offline);
    }
  }

  // Whether a replica that goes up now finds a holder to copy from.
  bool has_source() const {
    if (!model_.has_primary()) return count_up() > 0;
    // A primary that is drained or leaves steps down as soon as another replica is ready.
    if (const std::optional<size_t> source = primary()) return is_usable(*source) || intents_[*source].role == 0;
    // Holders that leave are not promoted, but can still be copied from where no primary has to admit the copy.
    return !is_strict() && count_up() > 0 && count([&](size_t i) { return intents_[i].role == 0; }) == 0;
  }

  // Brings replicas to the resting state.
  void add() {
    if (!has_standby() || (model_.has_primary() && !has_source())) return;
    const size_t up = count_up();
    const size_t staying = count([&](size_t i) { return is_up(i) && is_usable(i); });
    Urgency urgency = staying < replicas_ ? Urgency::Short : Urgency::Balance;
    if (up == 0) urgency = Urgency::Offline;
    const auto is_due = [&](size_t i) {
      if (all_[i].held_back) return false;
      // A drained holder would still be up without an outage, and the primary may need the holder for its minimum.
      const bool is_recalled = is_strict() && all_[i].holder && all_[i].standing == Standing::Drained && up < least_;
      return (intents_[i].wanted || is_recalled) && !intents_[i].role && is_free(i) && !model_.serves(all_[i].state);
    };
    const auto rank = [&](size_t i) { return std::pair(!has_replica(i), all_[i].position.value_or(kMaxReplicas)); };
    while (const std::optional<size_t> next = best(is_due, rank)) {
      // A move adds before it drops, so a partition may have one replica too many, but never two.
      if (!has_replica(*next) && count([&](size_t i) { return has_replica(i); }) > replicas_) return;
      tell(*next, model_.next(all_[*next].state, model_.resting()), urgency);
    }
  }

  // The replicas that must serve elsewhere before this one goes.
  size_t needed_without(size_t i) const {
    if (all_[i].yields) return std::max(situation_.targets, min_holders_);
    if (is_usable(i) || situation_.planning) return replicas_;
    return all_[i].position ? least_ : std::max(least_, situation_.targets);
  }

  // Whether enough other replicas serve, or waiting for them is useless.
  bool may_stop_serving(size_t i) const {
    // Two drained replicas may count each other, because the second one then has to wait.
    const Standing worst = std::min(all_[i].standing, Standing::Drained);
    const size_t staying = count([&](size_t j) { return j != i && is_up(j) && all_[j].standing <= worst; });
    if (staying >= needed_without(i) || planted(Bug::DropBeforeAdd)) return true;
    if (all_[i].standing != Standing::Leaving) return false;
    return count([&](size_t j) { return j != i && is_up(j); }) >= replicas_ || !has_prospect();
  }

  // Takes the unwanted replicas one hop down. Their data is deleted only if the partition is complete without them.
  void drop() {
    if (situation_.comparing) return;
    // While a promotion is open, any serving replica may still be needed in its place.
    const bool roles_filled =
        count([&](size_t i) { return intents_[i].role && (is_busy(i) || intents_[i].role != all_[i].state); }) == 0;
    for (size_t i = 0; i < all_.size(); ++i) {
      const Candidate& each = all_[i];
      if (intents_[i].wanted || intents_[i].role) continue;
      if (!is_free(i) || !has_replica(i) || model_.is_bounded(each.state)) continue;
      if (model_.serves(each.state) && !(roles_filled && may_stop_serving(i))) continue;
      const size_t lasting = count([&](size_t j) { return j != i && is_up(j) && is_usable(j); });
      // A former holder may have writes that the partition has lost.
      const bool for_good = !each.position && !each.former && (lasting >= replicas_ || planted(Bug::DropBeforeAdd));
      if (for_good && is_strict() && each.holder) {
        retire(*each.holder);
        continue;
      }
      tell(i, model_.next(each.state, model_.initial()), Urgency::Balance,
           for_good ? Reason::Dropped : Reason::Stopped);
    }
  }

  // A replica that serves without being a holder can only become a holder by another transition up.
  void repeat_copies() {
    if (!has_standby() || !has_source()) return;
    for (size_t i = 0; i < all_.size(); ++i) {
      if (has_data(i) || !is_free(i) || all_[i].state != model_.resting()) continue;
      tell(i, model_.initial(), Urgency::Short, Reason::Stopped);
      orders_.back().repeats_copy = true;
    }
  }

  // Asks the primary to take a holder out of the set. The order starts no transition, so it needs no throttle.
  void retire(size_t holder) {
    const std::optional<size_t> writer = primary();
    if (!writer || !is_free(*writer)) return;
    tell(*writer, 0, Urgency::Immediate);
    orders_.back().retire = holder;
  }

  // Without writes, the primary has no reason of its own to remove a holder that is gone.
  void retire_idle_holders() {
    const size_t staying = count([&](size_t i) { return is_up(i) && all_[i].standing != Standing::Leaving; });
    for (const Situation::IdleHolder& idle : situation_.idle_holders) {
      if (staying >= idle.needed) retire(idle.holder);
    }
  }

  const Model& model_;
  const size_t replicas_;
  const size_t least_;
  const size_t min_holders_;
  const Strictness strictness_;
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
