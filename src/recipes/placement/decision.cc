#include "recipes/placement/decision.h"

#include <algorithm>
#include <functional>
#include <tuple>
#include <utility>

#include "foundation/base/check.h"
#include "foundation/base/planted.h"

namespace witan::placement {
namespace {

// One call of decide(), in three passes:
//   1. select_wanted() chooses the candidates that should have a replica.
//   2. assign_role() chooses the replicas for each state with a bound, such as the primary.
//   3. A list of rules gives the orders that lead towards these goals.
class Decision {
 public:
  Decision(const Definition& definition, const DecisionInput& input)
      : model_(definition.model), replicas_(static_cast<size_t>(definition.replicas)),
        min_replicas_(definition.least_replicas()), min_holders_(static_cast<size_t>(definition.min_holders)),
        strictness_(definition.strictness), input_(input), candidates_(input.candidates), intents_(candidates_.size()),
        taken_(input.taken) {}

  std::vector<Directive> run() && {
    select_wanted();
    // The target lists its participants by state, so each state with a bound takes the next positions.
    size_t position = 0;
    for (StateId state = 0; model_.is_bounded(state); ++state) {
      const size_t places = std::min<size_t>(model_.states()[state].bound, replicas_ - position);
      assign_role(state, position, places);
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
  // The results of this decision for one candidate.
  struct Intent {
    bool wanted = false;             // should have a replica
    std::optional<StateId> role;     // the state with a bound that the replica should have
    std::optional<StateId> ordered;  // by this decision
  };

  template <class Test>
  size_t count(Test test) const {
    size_t found = 0;
    for (size_t i = 0; i < candidates_.size(); ++i) found += test(i) ? 1 : 0;
    return found;
  }
  // The candidate with the lowest rank, among those that pass the test.
  template <class Test, class Rank>
  std::optional<size_t> best(Test test, Rank rank) const {
    std::optional<size_t> found;
    for (size_t i = 0; i < candidates_.size(); ++i) {
      if (test(i) && (!found || rank(i) < rank(*found))) found = i;
    }
    return found;
  }

  // In all functions, `i` is the index of a candidate. States are numbered from the best, so state 0 is the primary.
  StateId heading(size_t i) const { return intents_[i].ordered.value_or(candidates_[i].heading()); }
  bool is_busy(size_t i) const { return candidates_[i].pending || intents_[i].ordered; }
  // Whether the replica can take a new order.
  bool is_free(size_t i) const { return !is_busy(i) && !candidates_[i].failed; }
  bool is_usable(size_t i) const { return candidates_[i].availability == Availability::Usable; }
  // Whether the replica serves, and is not told to stop serving.
  bool serves(size_t i) const { return model_.serves(candidates_[i].state) && model_.serves(heading(i)); }
  // A replica is *up* if it serves and has the data. Only such replicas count towards the required number.
  bool is_up(size_t i) const { return serves(i) && has_data(i); }
  bool has_data(size_t i) const { return candidates_[i].holder && !candidates_[i].unconfirmed; }
  size_t count_up() const {
    return count([&](size_t i) { return is_up(i); });
  }
  bool is_strict() const { return strictness_ == Strictness::Strict; }
  // The replica that is the primary, and is not told to step down.
  std::optional<size_t> primary() const {
    return best([&](size_t i) { return is_up(i) && candidates_[i].state == 0 && heading(i) == 0; }, std::identity());
  }
  bool has_replica(size_t i) const { return candidates_[i].state != model_.initial() || is_busy(i); }
  bool has_standby() const { return model_.has_standby(); }
  // Whether waiting can give the partition more usable replicas.
  bool expects_more_replicas() const {
    return input_.planning ||
           count([&](size_t i) {
             return intents_[i].wanted && !candidates_[i].failed && (!is_up(i) || candidates_[i].pending);
           }) > 0;
  }

  // ---- Goals

  // Wants each usable participant of the target. Below the minimum of replicas, adds stand-ins, and prefers those that
  // need the least work: replicas that are up, then higher states, then holders.
  void select_wanted() {
    for (size_t i = 0; i < candidates_.size(); ++i) intents_[i].wanted = is_usable(i) && candidates_[i].position;
    for (size_t have = count([&](size_t i) { return intents_[i].wanted; }); have < min_replicas_; ++have) {
      const auto stand_in =
          best([&](size_t i) { return is_usable(i) && !intents_[i].wanted && !candidates_[i].yields; },
               [&](size_t i) { return std::tuple(!is_up(i), heading(i), !candidates_[i].holder); });
      if (!stand_in) return;
      intents_[*stand_in].wanted = true;
    }
  }

  // Whether the replica may be chosen for `state`, which has a bound.
  // A replica that has to be copied first is not ready, so that the present occupant keeps the state until then.
  bool is_ready(size_t i, StateId state) const {
    const Candidate& each = candidates_[i];
    if (each.failed || each.barred || intents_[i].role) return false;
    if (model_.promotes_holders() && !each.holder && !each.founder) return false;
    // A leaving participant keeps the state only while a successor can still become ready.
    if (each.heading() == state) return each.availability != Availability::Leaving || expects_more_replicas();
    if (each.availability == Availability::Leaving) return false;
    // Without a standby state, no replica can copy in advance.
    if (!has_standby()) return intents_[i].wanted && !each.pending;
    // The replica is in an intermediate state between the resting state and `state`.
    const bool is_on_its_way = !model_.serves(each.heading()) && each.heading() != model_.initial() &&
                               model_.distance(each.heading(), state) < model_.distance(model_.resting(), state);
    return is_on_its_way || (model_.serves(each.state) && !each.pending);
  }

  // Chooses up to `places` ready replicas for the state. The first choice are the planned ones, from `position` on in
  // the target. Among equally available others, the fewest hops win, so that a present primary keeps its role. The last
  // criterion spreads the primaries of a failover over the participants.
  void assign_role(StateId state, size_t position, size_t places) {
    const auto rank = [&](size_t i) {
      const Candidate& each = candidates_[i];
      const bool is_planned = is_usable(i) && each.position >= position && each.position < position + places;
      return std::tuple(!is_planned, each.availability, model_.distance(each.heading(), state), each.heading(),
                        !intents_[i].wanted, each.primaries);
    };
    for (size_t left = places; left > 0; --left) {
      const auto next = best([&](size_t i) { return is_ready(i, state); }, rank);
      if (next) intents_[*next].role = state;
    }
  }

  // ---- Orders

  // Orders to drained and leaving participants bypass the throttles.
  void add_order(size_t i, StateId state, Urgency urgency, Reason reason = Reason::Assigned, uint32_t slot = 0) {
    CHECK(!intents_[i].ordered, "a replica gets two orders in one decision");
    intents_[i].ordered = state;
    orders_.push_back({i, state, slot, reason, is_usable(i) ? urgency : Urgency::Immediate});
  }

  // Whether a failed replica would be started again for its data, and so would fail again and again if it were reset.
  bool is_needed_for_data(size_t i) const {
    if (!has_standby()) return false;
    if (candidates_[i].holder) return count_up() < (is_strict() ? min_replicas_ : 1);
    return candidates_[i].former && is_usable(i) && count_up() == 0;
  }

  // Replaces the orders that cannot be followed, and takes away the failed replicas that are not wanted.
  void repair() {
    for (size_t i = 0; i < candidates_.size(); ++i) {
      const Candidate& each = candidates_[i];
      if (each.stuck) {
        add_order(i, each.failed ? model_.resting() : each.state, Urgency::Immediate);
      } else if (each.failed && !each.pending && !intents_[i].wanted && each.ordered != model_.initial() &&
                 !is_needed_for_data(i)) {
        add_order(i, model_.initial(), Urgency::Balance, Reason::Stopped);
      }
    }
  }

  // Reserves the first free slot of a state with a bound. A replica without a slot waits for a demotion.
  std::optional<uint32_t> take_slot(StateId state) {
    for (uint32_t number = 0; number < model_.states()[state].bound; ++number) {
      if (std::ranges::count(taken_, DecisionInput::Slot{state, number}) > 0) continue;
      taken_.push_back({state, number});
      return number;
    }
    return {};
  }

  // Moves each replica that has a role one hop towards that role. demote() takes the hops out of bounded states.
  void promote() {
    for (size_t i = 0; i < candidates_.size(); ++i) {
      const StateId from = candidates_[i].state;
      if (!is_free(i) || !intents_[i].role || *intents_[i].role == from) continue;
      const StateId hop = model_.next(from, *intents_[i].role);
      // A start from offline may load data, and is throttled. The promotion of a running replica must not wait.
      const Urgency urgency = from == model_.initial() ? Urgency::Offline : Urgency::Immediate;
      if (!model_.is_bounded(hop)) {
        if (!model_.is_bounded(from)) add_order(i, hop, urgency);
        continue;
      }
      const std::optional<uint32_t> slot = take_slot(hop);
      if (slot) add_order(i, hop, urgency, Reason::Assigned, *slot);
    }
  }

  // Moves a replica out of a state with a bound that is no longer its role. Only one replica changes at a time, so that
  // demotions never leave several slots empty. A replica that should have another state with a bound steps down, too,
  // because two such replicas could wait for each other's slots.
  void demote() {
    const auto changes_slot = [&](size_t i) {
      return is_busy(i) && (model_.is_bounded(candidates_[i].state) || model_.is_bounded(heading(i)));
    };
    if (count(changes_slot) > 0) return;
    const auto next = best(
        [&](size_t i) {
          return is_free(i) && model_.is_bounded(candidates_[i].state) && intents_[i].role != candidates_[i].state;
        },
        [&](size_t i) { return std::pair(is_usable(i), candidates_[i].state); });
    if (!next) return;
    // A hand-over that only balances the primaries can wait, so that the running copies keep their source.
    const auto copies = [&](size_t i) { return intents_[i].wanted && is_busy(i) && !has_data(i); };
    const bool is_healthy_primary = next == primary() && is_usable(*next) && !candidates_[*next].barred;
    if (is_healthy_primary && count(copies) > 0) return;
    const StateId hop = model_.next(candidates_[*next].state, model_.resting());
    add_order(*next, hop, Urgency::Balance, hop == model_.initial() ? Reason::Stopped : Reason::Assigned);
  }

  // The holder that comes online first, whatever the target says. The holders of a strict placement are equally good.
  // Elsewhere the first holder was the last primary.
  std::optional<size_t> first_holder() const {
    const auto can_start = [&](size_t i) {
      return candidates_[i].holder && !candidates_[i].barred && is_free(i) &&
             candidates_[i].availability != Availability::Leaving;
    };
    return best(can_start, [&](size_t i) {
      const bool has_latest = !is_strict() && model_.has_primary() && candidates_[i].holder == 0U;
      return std::tuple(!has_latest, !has_replica(i), candidates_[i].availability,
                        candidates_[i].position.value_or(kMaxReplicas));
    });
  }

  // The replica that begins an epoch: the latest former holder, or else the replica that has come the farthest.
  std::optional<size_t> founder() const {
    const auto can_start = [&](size_t i) {
      if (candidates_[i].failed || candidates_[i].availability == Availability::Leaving) return false;
      return intents_[i].wanted || serves(i) || (candidates_[i].former && is_usable(i));
    };
    return best(can_start, [&](size_t i) {
      return std::tuple(candidates_[i].former.value_or(SIZE_MAX), is_busy(i), !serves(i), !has_replica(i),
                        candidates_[i].position.value_or(kMaxReplicas));
    });
  }

  // Brings up the first replica of a partition in which no holder is up. That replica gets the order for its whole path
  // to the primary, and the other replicas wait, because they copy from the primary.
  void start() {
    if (!has_standby() || count([&](size_t i) { return is_up(i) && !candidates_[i].barred; }) > 0) return;
    const auto is_starting = [&](size_t i) {
      const bool rises = intents_[i].role || (is_busy(i) && heading(i) != model_.initial());
      return candidates_[i].founder ||
             (candidates_[i].holder && !candidates_[i].failed && !candidates_[i].barred && rises);
    };
    if (count(is_starting) > 0) return;
    if (input_.may_begin_epoch && !model_.has_primary()) return;  // add() starts all replicas at once.
    const std::optional<size_t> first = input_.may_begin_epoch ? founder() : first_holder();
    if (!first || !is_free(*first) || model_.is_bounded(candidates_[*first].state)) return;
    intents_[*first].wanted = true;
    const std::optional<uint32_t> slot = take_slot(0);
    if (slot) {
      add_order(*first, 0, serves(*first) ? Urgency::Immediate : Urgency::Offline, Reason::Assigned, *slot);
    } else if (candidates_[*first].holder) {
      add_order(*first, model_.resting(), Urgency::Offline);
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

  // Moves the wanted replicas that do not serve one hop towards the resting state. They copy the data on the way.
  void add() {
    if (!has_standby() || input_.awaits_holder || (model_.has_primary() && !has_source())) return;
    const size_t up = count_up();
    const size_t staying = count([&](size_t i) { return is_up(i) && is_usable(i); });
    Urgency urgency = staying < replicas_ ? Urgency::Short : Urgency::Balance;
    if (up == 0) urgency = Urgency::Offline;
    const auto is_due = [&](size_t i) {
      if (candidates_[i].held_back) return false;
      // A drained holder that an outage has taken offline is started again, because the primary of a strict placement
      // may need the holder for its minimum.
      const bool is_recalled = is_strict() && candidates_[i].holder &&
                               candidates_[i].availability == Availability::Drained && up < min_replicas_;
      return (intents_[i].wanted || is_recalled) && !intents_[i].role && is_free(i) &&
             !model_.serves(candidates_[i].state);
    };
    const auto rank = [&](size_t i) {
      return std::pair(!has_replica(i), candidates_[i].position.value_or(kMaxReplicas));
    };
    while (const std::optional<size_t> next = best(is_due, rank)) {
      // A move adds before it drops, so a partition may have one replica too many, but never two.
      if (!has_replica(*next) && count([&](size_t i) { return has_replica(i); }) > replicas_) return;
      add_order(*next, model_.next(candidates_[*next].state, model_.resting()), urgency);
    }
  }

  // The number of other replicas that must be up before replica `i` may stop. A move for balance must keep the full
  // number. A participant that is drained or leaves, but stays in the target, is expected back, so the minimum
  // suffices.
  size_t needed_without(size_t i) const {
    if (candidates_[i].yields) return std::max(input_.targets, min_holders_);
    if (is_usable(i) || input_.planning) return replicas_;
    return candidates_[i].position ? min_replicas_ : std::max(min_replicas_, input_.targets);
  }

  // Whether enough other replicas serve, or waiting for them is useless.
  bool may_stop_serving(size_t i) const {
    // Two drained replicas may count each other, because the second one then has to wait.
    const Availability worst = std::min(candidates_[i].availability, Availability::Drained);
    const size_t staying = count([&](size_t j) { return j != i && is_up(j) && candidates_[j].availability <= worst; });
    if (staying >= needed_without(i) || planted(Bug::DropBeforeAdd)) return true;
    // A leaving participant stops soon in any case, so it waits only while a replacement can still arrive.
    if (candidates_[i].availability != Availability::Leaving) return false;
    return count([&](size_t j) { return j != i && is_up(j); }) >= replicas_ || !expects_more_replicas();
  }

  // Takes the unwanted replicas one hop down. Their data is deleted only if the partition is complete without them.
  void drop() {
    if (input_.comparing) return;
    // While a promotion is open, any serving replica may still be needed in its place.
    const bool roles_filled = count([&](size_t i) {
                                return intents_[i].role && (is_busy(i) || intents_[i].role != candidates_[i].state);
                              }) == 0;
    for (size_t i = 0; i < candidates_.size(); ++i) {
      const Candidate& each = candidates_[i];
      if (intents_[i].wanted || intents_[i].role) continue;
      if (!is_free(i) || !has_replica(i) || model_.is_bounded(each.state)) continue;
      if (model_.serves(each.state) && !(roles_filled && may_stop_serving(i))) continue;
      const size_t lasting = count([&](size_t j) { return j != i && is_up(j) && is_usable(j); });
      // A former holder, or a replica that is held back, may have writes that the partition has lost.
      const bool is_kept = each.position || each.former || each.held_back;
      const bool deletes_data = !is_kept && (lasting >= replicas_ || planted(Bug::DropBeforeAdd));
      // The primary must first remove the holder from the record. A later decision then drops the replica.
      if (deletes_data && is_strict() && each.holder) {
        retire(*each.holder);
        continue;
      }
      add_order(i, model_.next(each.state, model_.initial()), Urgency::Balance,
                deletes_data ? Reason::Dropped : Reason::Stopped);
    }
  }

  // Restarts each replica that serves without having the data, for example because its source failed during the copy. A
  // replica copies only on its way up, so the replica goes offline here, and add() brings it back later.
  void repeat_copies() {
    if (!has_standby() || !has_source()) return;
    for (size_t i = 0; i < candidates_.size(); ++i) {
      if (has_data(i) || !is_free(i) || candidates_[i].state != model_.resting()) continue;
      add_order(i, model_.initial(), Urgency::Short, Reason::Stopped);
      orders_.back().repeats_copy = true;
    }
  }

  // Asks the primary to take a holder out of the set. The order starts no transition, so it needs no throttle.
  void retire(size_t holder) {
    const std::optional<size_t> writer = primary();
    if (!writer || !is_free(*writer)) return;
    add_order(*writer, 0, Urgency::Immediate);
    orders_.back().retire = holder;
  }

  // Retires the holders without a replica once enough others are up. The primary removes a holder by itself only when a
  // write to the holder fails, which never happens in a partition without writes.
  void retire_idle_holders() {
    const size_t staying =
        count([&](size_t i) { return is_up(i) && candidates_[i].availability != Availability::Leaving; });
    for (const DecisionInput::IdleHolder& idle : input_.idle_holders) {
      if (staying >= idle.needed) retire(idle.holder);
    }
  }

  const Model& model_;
  const size_t replicas_;
  const size_t min_replicas_;
  const size_t min_holders_;
  const Strictness strictness_;
  const DecisionInput& input_;
  const std::vector<Candidate>& candidates_;
  std::vector<Intent> intents_;  // for each candidate
  std::vector<DecisionInput::Slot> taken_;
  std::vector<Directive> orders_;
};

}  // namespace

size_t shortage(const Definition& definition, const DecisionInput& input) {
  const auto usable =
      static_cast<size_t>(std::ranges::count(input.candidates, Availability::Usable, &Candidate::availability));
  return definition.least_replicas() - std::min(usable, definition.least_replicas());
}

std::vector<Directive> decide(const Definition& definition, const DecisionInput& input) {
  return Decision(definition, input).run();
}

}  // namespace witan::placement
