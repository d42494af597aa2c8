// The fullest host gives away the replica whose move lowers the strain most. That is the heaviest replica that the gap
// to an empty host can take, so few moves carry much weight. If no move helps, the host exchanges a replica for a
// lighter one, or for one that is heavy in another dimension. Each step looks at a bounded number of replicas and
// hosts, so the time grows only with the number of steps.
#include "recipes/placement/planner/leveller.h"

#include <algorithm>
#include <functional>
#include <optional>
#include <utility>
#include <vector>

#include "foundation/base/rng.h"

namespace witan::placement::planner {
namespace {

constexpr size_t kReceivers = 6;             // among all hosts, and as many again in the giver's zone
constexpr size_t kMovedCandidates = 256;     // replicas of the giver
constexpr size_t kExchangedCandidates = 32;  // on each side, so 1,024 pairs
// A step must even a difference of this share of the utilisation.
constexpr double kLevelPrecision = 0.002;
// A giver that had no step may have one after the steps of others. Further passes find very little.
constexpr int kLevelPasses = 3;

class Leveller {
 public:
  Leveller(Packing& packing, const Layout& present, Movable movable)
      : packing_(packing), present_(present), movable_(movable) {
    for (const HostIndex host : packing.usable()) peak_ = std::max(peak_, packing.utilisation(host));
  }

  // Returns whether any replica has moved.
  bool pass() {
    absl::btree_set<std::pair<double, HostIndex>, std::greater<>> givers;
    for (const HostIndex host : packing_.usable()) givers.emplace(packing_.utilisation(host), host);
    bool has_moved = false;
    while (!givers.empty()) {
      const HostIndex giver = givers.begin()->second;
      givers.erase(givers.begin());
      const Step step = best_step(giver);
      if (step.worth == 0) continue;
      givers.erase({packing_.utilisation(step.receiver), step.receiver});
      move(step.given, giver, step.receiver);
      if (step.taken) move(*step.taken, step.receiver, giver);
      for (const HostIndex host : {giver, step.receiver}) givers.emplace(packing_.utilisation(host), host);
      has_moved = true;
    }
    return has_moved;
  }

 private:
  struct Step {
    HostIndex receiver = 0;
    uint32_t given = 0;               // a row
    std::optional<uint32_t> taken{};  // the row that the giver gets in exchange
    double worth = 0;                 // the saved strain, divided by the cost; 0: no step
  };

  void move(uint32_t row, HostIndex from, HostIndex to) {
    packing_.remove(row, from);
    packing_.add(row, to);
  }

  // A new replica is copied anyway. The move of a primary also interrupts its requests.
  double cost_of(uint32_t row, HostIndex host) const {
    if (!present_.contains(row, host)) return 0.25;
    return packing_.input().has_primary && present_.row(row).front() == host ? 2 : 1;
  }

  bool may_move(uint32_t row, HostIndex from, HostIndex to) const {
    return !packing_.has(row, to) && packing_.zone_allows(row, packing_.zone_of(to), from);
  }

  // Returns up to `count` movable rows of the host, from a random position on.
  std::vector<uint32_t> candidates(HostIndex host, size_t count) {
    const std::vector<uint32_t>& all = packing_.rows_of(host);
    std::vector<uint32_t> found;
    const size_t looks = std::min(all.size(), movable_ == Movable::AllReplicas ? count : kMovedCandidates);
    const size_t start = all.empty() ? 0 : rng_.below(all.size());
    for (size_t i = 0; i < looks && found.size() < count; ++i) {
      const uint32_t row = all[(start + i * all.size() / looks) % all.size()];
      if (movable_ == Movable::AllReplicas || !present_.contains(row, host)) found.push_back(row);
    }
    return found;
  }

  // Returns the strain that is saved if `change` goes from the giver to the receiver; 0 if the step is not worth it.
  double saving(HostIndex giver, HostIndex receiver, const Amounts& change) const {
    const double relief = packing_.strain(giver) - packing_.strain_after(giver, change, -1);
    const double burden = packing_.strain_after(receiver, change, 1) - packing_.strain(receiver);
    // A smaller relief is an error of rounding, or lies in a dimension that is far from full.
    if (relief <= packing_.strain(giver) * 1e-9) return 0;
    // The slope of the strain differs by about this factor between hosts that differ by kLevelPrecision. An overfull
    // host takes any relief.
    const double margin = packing_.utilisation(giver) > 1 ? 1e-6 : Packing::kStrainPower * kLevelPrecision;
    return burden < relief * (1 - margin) ? relief - burden : 0;
  }

  bool can_take(HostIndex host, const Amounts& change) const {
    Amounts used = packing_.used(host);
    add_amounts(used, change);
    return packing_.fits(host, change) && packing_.utilisation(host, used) <= peak_;
  }

  Step best_step(HostIndex giver) {
    const auto is_other = [&](HostIndex host) { return host != giver; };
    const auto has_place = [&](HostIndex host) { return host != giver && packing_.has_free_place(host); };
    Step best;
    const std::vector<uint32_t> rows = candidates(giver, kMovedCandidates);
    if (rows.empty()) return best;
    for (const HostIndex receiver : receivers(giver, has_place)) find_move(giver, rows, receiver, best);
    const bool stands_out = packing_.utilisation(giver) > std::min(1.0, packing_.level() * (1 + 2 * kLevelPrecision));
    if (best.worth > 0 || !stands_out) return best;
    for (const HostIndex receiver : receivers(giver, is_other)) find_exchange(giver, receiver, best);
    return best;
  }

  // The giver's zone is always among them, because with as many zones as replicas, no other zone is allowed.
  template <class Test>
  absl::InlinedVector<HostIndex, 32> receivers(HostIndex giver, Test test) const {
    const uint32_t own = packing_.zone_of(giver);
    auto found = packing_.emptiest(kReceivers, [own](uint32_t zone) { return zone != own; }, test);
    packing_.add_emptiest(own, kReceivers, test, found);
    return found;
  }

  void find_move(HostIndex giver, const std::vector<uint32_t>& rows, HostIndex receiver, Step& best) const {
    for (const uint32_t row : rows) {
      const double saved = saving(giver, receiver, packing_.weights(row));
      if (saved == 0) continue;
      const double worth = saved / cost_of(row, giver);
      if (worth <= best.worth || !may_move(row, giver, receiver) || !can_take(receiver, packing_.weights(row)))
        continue;
      best = {.receiver = receiver, .given = row, .worth = worth};
    }
  }

  void find_exchange(HostIndex giver, HostIndex receiver, Step& best) {
    std::vector<uint32_t> takable = candidates(receiver, kExchangedCandidates);
    std::erase_if(takable, [&](uint32_t row) { return !may_move(row, receiver, giver); });
    // Two replicas of nearly equal weights always save a little, which is not worth two copies.
    const double least = packing_.utilisation(giver) > 1 ? 0 : packing_.strain(giver) * kLevelPrecision;
    for (const uint32_t given : candidates(giver, kExchangedCandidates)) {
      if (!may_move(given, giver, receiver)) continue;
      for (const uint32_t taken : takable) {
        Amounts change = packing_.weights(given);
        subtract_amounts(change, packing_.weights(taken));
        const double saved = saving(giver, receiver, change);
        if (saved <= least) continue;
        const double worth = saved / (cost_of(given, giver) + cost_of(taken, receiver));
        Amounts back{};
        subtract_amounts(back, change);
        if (worth > best.worth && can_take(receiver, change) && can_take(giver, back))
          best = {receiver, given, taken, worth};
      }
    }
  }

  Packing& packing_;
  const Layout& present_;
  const Movable movable_;
  double peak_ = 0;  // the highest utilisation at the start
  Rng rng_{0};
};

}  // namespace

void level_hosts(Packing& packing, const Layout& present, Movable movable) {
  Leveller leveller(packing, present, movable);
  for (int pass = 0; pass < kLevelPasses; ++pass) {
    const bool has_moved = leveller.pass();
    if (!has_moved) return;
  }
}

}  // namespace witan::placement::planner
