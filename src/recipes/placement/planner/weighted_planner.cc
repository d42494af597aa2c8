// A round first makes the changes that are needed: it places the missing replicas, and moves those that break a rule.
// It then levels a copy, and keeps the copy only if the gain exceeds the tolerance. The leveller works far more finely
// than the tolerance, so the weights must drift for a while before the next gain is large enough. No state between two
// plans is needed for that. A row is the hosts of one partition (layout.h); packing.h defines the strain and the level.
#include "recipes/placement/planner/weighted_planner.h"

#include <algorithm>
#include <functional>
#include <numeric>
#include <optional>
#include <span>
#include <utility>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "recipes/placement/planner/leveller.h"
#include "recipes/placement/planner/packing.h"
#include "recipes/placement/planner/weighted_primaries.h"

namespace witan::placement::planner {
namespace {

constexpr size_t kHostsForReplica = 12;  // the emptiest ones, among which the shape of the weights decides
// Rounds repeat until one changes nothing, which is usually the second one. The limit only bounds the time.
constexpr int kMostRounds = 32;
constexpr size_t kNamedProblems = 5;

enum class Room : uint8_t {
  Free,     // the replica must fit beside the other replicas of the host
  Cleared,  // the replica must fit after the other replicas have moved away
};

// Returns the host on which a replica of the row adds the least strain.
std::optional<HostIndex> best_host(const Packing& packing, size_t row, std::optional<HostIndex> leaving, Room room) {
  const Amounts& weights = packing.weights(row);
  const auto can_take = [&](HostIndex index) {
    const Host& host = packing.input().hosts[index];
    return fits_capacities(weights, room == Room::Free ? packing.used(index) : host.reserved, host.capacities) &&
           packing.has_free_place(index) && !packing.has(row, index);
  };
  const auto hosts = packing.emptiest(
      kHostsForReplica, [&](uint32_t zone) { return packing.zone_allows(row, zone, leaving); }, can_take);
  std::optional<HostIndex> best;
  std::pair<double, size_t> least;
  for (const HostIndex host : hosts) {
    const std::pair burden(packing.strain_after(host, weights, 1) - packing.strain(host), packing.rows_of(host).size());
    if (best && burden >= least) continue;
    best = host;
    least = burden;
  }
  return best;
}

// The room of each host in one dimension, the largest first. It only shrinks while replicas are added.
using Gaps = std::vector<std::pair<int64_t, HostIndex>>;

std::vector<Gaps> gaps_by_dimension(const Packing& packing) {
  std::vector<Gaps> all(packing.input().dimensions.size());
  for (size_t i = 0; i < all.size(); ++i) {
    for (const HostIndex host : packing.usable()) {
      all[i].emplace_back(std::max<int64_t>(packing.input().hosts[host].capacities[i] - packing.used(host)[i], 0),
                          host);
    }
    std::ranges::sort(all[i], std::greater());
  }
  return all;
}

// Whether some host has room for the row. Visits only the hosts with a large enough gap in the scarcest dimension.
bool may_fit(const Packing& packing, size_t row, const std::vector<Gaps>& gaps) {
  const Amounts& weights = packing.weights(row);
  std::span<const Gaps::value_type> fewest = gaps.front();
  for (size_t i = 0; i < gaps.size(); ++i) {
    const auto end = std::ranges::partition_point(gaps[i], [&](const auto& gap) { return gap.first >= weights[i]; });
    if (end - gaps[i].begin() < std::ssize(fewest)) fewest = {gaps[i].begin(), end};
  }
  return std::ranges::any_of(fewest, [&](const auto& gap) {
    return packing.fits(gap.second, weights) && packing.zone_allows(row, packing.zone_of(gap.second), {});
  });
}

// Gives each row up to `width` replicas. The heavy rows go first, so that the light rows can fill the gaps.
void fill_rows(Packing& packing, const std::vector<uint32_t>& heaviest_first, size_t width, Room room) {
  // A search without success visits all hosts, so may_fit() goes first once that has happened. The gaps are sorted
  // again after this many rows without room, which spreads the cost of the sorting.
  constexpr size_t kMissesOfSort = 256;
  std::vector<Gaps> gaps;
  size_t misses = 0;
  for (const uint32_t row : heaviest_first) {
    while (packing.row(row).size() < width && (gaps.empty() || may_fit(packing, row, gaps))) {
      const std::optional<HostIndex> host = best_host(packing, row, {}, room);
      if (!host) break;
      packing.add(row, *host);
    }
    if (packing.row(row).size() >= width || room != Room::Free) continue;
    if (misses % kMissesOfSort == 0) gaps = gaps_by_dimension(packing);
    ++misses;
  }
}

// Moves the replicas that crowd a zone or exceed Host::capacity, if they have another place. A primary goes last.
void move_misplaced(Packing& packing) {
  for (size_t row = 0; row < packing.rows(); ++row) {
    for (size_t cell = packing.row(row).size(); cell-- > 0;) {
      const HostIndex host = packing.row(row)[cell];
      const bool is_surplus = packing.rows_of(host).size() > packing.input().hosts[host].capacity;
      if (!is_surplus && packing.zone_allows(row, packing.zone_of(host), host)) continue;
      const std::optional<HostIndex> next = best_host(packing, row, host, Room::Free);
      if (!next) continue;
      packing.remove(row, host);
      packing.add(row, *next);
    }
  }
}

size_t count_placed(const Packing& packing) {
  size_t placed = 0;
  for (const HostIndex host : packing.usable()) placed += packing.rows_of(host).size();
  return placed;
}

bool is_overfull(const Packing& packing, HostIndex host) {
  return !fits_capacities(packing.used(host), {}, packing.input().hosts[host].capacities);
}

// Whether no host of `next` has gained weight in a dimension in which that host is overfull.
bool overfills_nothing(const Packing& before, const Packing& next) {
  return std::ranges::all_of(before.usable(), [&](HostIndex host) {
    Amounts change = next.used(host);
    subtract_amounts(change, before.used(host));
    return before.fits(host, change);
  });
}

Packing with_missing_replicas(const Packing& start, const Layout& present,
                              const std::vector<uint32_t>& heaviest_first) {
  const size_t wanted = start.rows() * start.width();
  Packing plain = start;
  // Above a level of 1, some replicas are certain to stay without a host.
  if (start.level() <= 1) fill_rows(plain, heaviest_first, start.width(), Room::Free);
  if (count_placed(plain) == wanted) return plain;

  // Room is scarce, so each partition gets its first replica before any partition gets its second one.
  Packing fair = start;
  for (size_t width = 1; width <= start.width(); ++width) fill_rows(fair, heaviest_first, width, Room::Free);

  // The room may only be scattered. Then the rest can be forced in, and the leveller moves lighter replicas away.
  Packing forced = fair;
  fill_rows(forced, heaviest_first, start.width(), Room::Cleared);
  if (count_placed(forced) == count_placed(fair)) return fair;
  level_hosts(forced, present, Movable::AllReplicas);
  return overfills_nothing(fair, forced) ? std::move(forced) : std::move(fair);
}

bool is_worth_the_moves(const Packing& before, const Packing& after) {
  const auto overfull = [](const Packing& packing) {
    return std::ranges::count_if(packing.usable(), [&](HostIndex host) { return is_overfull(packing, host); });
  };
  const auto utilisations = [](const Packing& packing) {
    std::vector<double> all;
    for (const HostIndex host : packing.usable()) all.push_back(packing.utilisation(host));
    return all;
  };
  // A weight that fits nowhere raises the level without limit, and must not stop the moves of the other replicas.
  const double limit = std::min(before.level(), 1.0) * static_cast<double>(before.input().tolerance_percent) / 100;
  return overfull(after) < overfull(before) || differs_by_rank(utilisations(before), utilisations(after), limit);
}

Layout plan_round(const PlanInput& input, const Layout& present) {
  const Packing start(input, present);
  std::vector<double> sizes(start.rows());
  for (size_t row = 0; row < sizes.size(); ++row) sizes[row] = start.size_of(row);
  std::vector<uint32_t> heaviest_first(sizes.size());
  std::iota(heaviest_first.begin(), heaviest_first.end(), 0);
  std::ranges::sort(heaviest_first, {}, [&](uint32_t row) { return std::pair(-sizes[row], row); });

  Packing needed = with_missing_replicas(start, present, heaviest_first);
  move_misplaced(needed);
  level_hosts(needed, present, Movable::NewReplicas);
  Packing levelled = needed;
  level_hosts(levelled, present, Movable::AllReplicas);
  return order_replicas(is_worth_the_moves(needed, levelled) ? levelled : needed, present, heaviest_first);
}

// "7 (cpu 30, disk 900)"
std::string partition_with_weights(const PlanInput& input, size_t row) {
  std::vector<std::string> parts;
  parts.reserve(input.dimensions.size());
  for (size_t i = 0; i < input.dimensions.size(); ++i) {
    parts.push_back(fmt::format("{} {}", input.dimensions[i].name, input.weights[row].amounts[i]));
  }
  return fmt::format("{} ({})", input.weights[row].partition, fmt::join(parts, ", "));
}

// Returns the empty text for a host within its limits.
std::string excess_of(const Packing& packing, HostIndex index) {
  const PlanInput& input = packing.input();
  const Host& host = input.hosts[index];
  const std::vector<uint32_t>& rows = packing.rows_of(index);
  for (size_t i = 0; i < input.dimensions.size(); ++i) {
    if (packing.used(index)[i] <= host.capacities[i]) continue;
    std::string text = fmt::format("{} has {} {} of {}", host.id, input.dimensions[i].name, packing.used(index)[i],
                                   host.capacities[i]);
    if (rows.empty()) return text;
    const uint32_t heaviest = std::ranges::max(rows, {}, [&](uint32_t row) { return packing.weights(row)[i]; });
    return text + " with partition " + partition_with_weights(input, heaviest);
  }
  return rows.size() > host.capacity ? fmt::format("{} has {} replicas of {}", host.id, rows.size(), host.capacity)
                                     : "";
}

std::string first_few(std::vector<std::string> items) {
  const size_t all = items.size();
  items.resize(std::min(all, kNamedProblems));
  if (all > kNamedProblems) items.push_back(fmt::format("and {} more", all - kNamedProblems));
  return fmt::format("{}", fmt::join(items, ", "));
}

}  // namespace

Layout plan_by_weight(const PlanInput& input) {
  Layout layout = input.present;
  for (int round = 0; round < kMostRounds; ++round) {
    Layout next = plan_round(input, layout);
    if (next == layout) break;
    layout = std::move(next);
  }
  return layout;
}

// Gives one message for each kind of problem, with only its first cases, so that a large placement stays readable.
std::vector<std::string> weight_problems(const PlanInput& input, const Layout& layout) {
  const Packing packing(input, layout);
  std::vector<std::string> incomplete;
  std::vector<std::string> crowded;
  for (size_t row = 0; row < packing.rows(); ++row) {
    if (packing.row(row).size() < packing.width()) incomplete.push_back(partition_with_weights(input, row));
    const auto is_spread = [&](HostIndex host) { return packing.zone_allows(row, packing.zone_of(host), host); };
    if (!std::ranges::all_of(packing.row(row), is_spread)) crowded.push_back(partition_with_weights(input, row));
  }
  std::vector<std::string> overfull;
  for (const HostIndex host : packing.usable()) overfull.push_back(excess_of(packing, host));
  std::erase(overfull, "");

  std::vector<std::string> problems;
  if (!incomplete.empty()) problems.push_back("cannot fit a replica of partition " + first_few(incomplete));
  if (!crowded.empty()) problems.push_back("cannot find room in another zone for partition " + first_few(crowded));
  if (!overfull.empty())
    problems.push_back("cannot keep the capacities without stopping replicas: " + first_few(overfull));
  for (std::string& each : problems) each += "; raise capacities, add participants, or correct the weights";
  return problems;
}

std::vector<Amounts> used_amounts(const PlanInput& input, const Layout& layout) {
  std::vector<Amounts> used;
  used.reserve(input.hosts.size());
  for (const Host& host : input.hosts) used.push_back(host.reserved);
  for (size_t row = 0; row < input.weights.size(); ++row) {
    for (const HostIndex host : layout.row(row)) add_amounts(used[host], input.weights[row].amounts);
  }
  return used;
}

}  // namespace witan::placement::planner
