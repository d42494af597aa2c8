// The primaries are divided by weight, and the balancer meets these quotas with one cell for each partition.
// If the replicas do not allow that, the balancer names the crowded hosts. In the most even result, these hosts have
// only the primaries that no other host can take. So the crowded hosts and the other hosts become two groups, each with
// quotas of its own (the decomposition algorithm for convex costs on a polymatroid).
#include "recipes/placement/planner/primary_choice.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <numeric>
#include <span>
#include <tuple>
#include <utility>
#include <vector>

#include "foundation/base/check.h"
#include "recipes/placement/planner/assignment.h"
#include "recipes/placement/planner/balancer.h"
#include "recipes/placement/planner/quotas.h"

namespace witan::placement::planner {
namespace {

// Partitions, and the hosts that share their primaries. Each partition has a replica on at least one of the hosts.
struct PrimaryGroup {
  std::vector<HostIndex> hosts;
  std::vector<PartitionId> partitions;
};

// Returns 0 for the present primary, 1 for another present replica, and 2 for a new replica.
uint32_t primary_grade(std::span<const HostIndex> present, HostIndex host) {
  const auto found = std::ranges::find(present, host);
  if (found == present.end()) return 2;
  return found == present.begin() ? 0 : 1;
}

// Returns an assignment without cells and costs, whose hosts and rows are numbered as in the group.
Assignment offers_of(const PlanInput& input, const Layout& layout, const PrimaryGroup& group) {
  std::vector<HostIndex> numbers(input.hosts.size(), kNoHost);
  std::vector<Claim> claims;
  for (const HostIndex host : group.hosts) {
    numbers[host] = static_cast<HostIndex>(claims.size());
    claims.push_back({.weight = input.hosts[host].weight});
  }
  Assignment assignment{.zone_of = std::vector<uint32_t>(claims.size()),  // one zone, so that zones restrict nothing
                        .offer_width = layout.width(),
                        .offers = std::vector<Offer>(group.partitions.size() * layout.width())};
  for (size_t row = 0; row < group.partitions.size(); ++row) {
    size_t next = row * assignment.offer_width;
    for (const HostIndex host : layout.row(group.partitions[row])) {
      if (numbers[host] == kNoHost) continue;
      assignment.offers[next++] = Offer(numbers[host], primary_grade(input.present.row(group.partitions[row]), host));
      ++claims[numbers[host]].limit;
    }
  }
  assignment.quotas = divide(claims, group.partitions.size());
  return assignment;
}

// Among the offers of a row with the lowest grade, takes the host that is farthest below its share.
void take_cheapest_offers(Assignment& assignment, size_t rows) {
  std::vector<int64_t> loads(assignment.quotas.size());
  const auto rank = [&](const Offer& offer) {
    const Quota& quota = assignment.quotas[offer.host()];
    return std::tuple(offer.grade(), loads[offer.host()] - quota.low, -int64_t{quota.fraction});
  };
  assignment.cells.reserve(rows);
  for (size_t row = 0; row < rows; ++row) {
    Offer best = assignment.offers_for(row).front();
    for (const Offer& offer : assignment.offers_for(row).subspan(1)) {
      if (offer.host() != kNoHost && rank(offer) < rank(best)) best = offer;
    }
    assignment.cells.push_back(best.host());
    ++loads[best.host()];
  }
}

// Adds the two parts of the group to `groups` if the quotas are impossible. The costs do not matter for that, and the
// balancer is much quicker without costs.
bool split_group(const PrimaryGroup& group, Assignment& assignment, std::vector<PrimaryGroup>& groups, Rng& rng) {
  const std::vector<bool> crowded = balance(assignment, rng);
  if (crowded.empty()) return false;
  PrimaryGroup full;
  PrimaryGroup rest;
  for (size_t host = 0; host < group.hosts.size(); ++host) {
    (crowded[host] ? full : rest).hosts.push_back(group.hosts[host]);
  }
  for (size_t row = 0; row < group.partitions.size(); ++row) {
    (crowded[assignment.cells[row]] ? full : rest).partitions.push_back(group.partitions[row]);
  }
  CHECK(!full.hosts.empty() && !rest.hosts.empty(), "the quotas of the primaries do not add up");
  groups.push_back(std::move(full));
  groups.push_back(std::move(rest));
  return true;
}

PrimaryGroup group_of_all(const PlanInput& input, const Layout& layout) {
  PrimaryGroup group;
  group.partitions.reserve(layout.partitions());
  group.hosts.resize(input.hosts.size());
  std::iota(group.hosts.begin(), group.hosts.end(), 0);
  for (PartitionId partition = 0; partition < layout.partitions(); ++partition) {
    if (!layout.row(partition).empty()) group.partitions.push_back(partition);
  }
  return group;
}

void choose_first_place(const PlanInput& input, Layout& layout, Rng& rng) {
  std::vector<PrimaryGroup> groups;
  groups.push_back(group_of_all(input, layout));
  while (!groups.empty()) {
    const PrimaryGroup group = std::move(groups.back());
    groups.pop_back();
    Assignment assignment = offers_of(input, layout, group);
    take_cheapest_offers(assignment, group.partitions.size());
    std::vector<HostIndex> cheapest = assignment.cells;
    if (split_group(group, assignment, groups, rng)) continue;
    assignment.cells = std::move(cheapest);
    // A new replica has no data yet, so it costs more than the longest chain of changes among existing replicas.
    assignment.costs = {0, 1, static_cast<uint32_t>(input.hosts.size() + 2)};
    const std::vector<bool> crowded = balance(assignment, rng);
    CHECK(crowded.empty(), "the costs made possible quotas impossible");
    for (size_t row = 0; row < group.partitions.size(); ++row) {
      const std::span<HostIndex> hosts = layout.row(group.partitions[row]);
      const auto primary = std::ranges::find(hosts, group.hosts[assignment.cells[row]]);
      std::rotate(hosts.begin(), primary, primary + 1);
    }
  }
}

// Returns the rows from `place` on.
Layout places_from(const Layout& layout, size_t place) {
  Layout rest(layout.partitions(), layout.width());
  for (size_t row = 0; row < layout.partitions(); ++row) {
    const auto hosts = layout.row(row);
    for (size_t i = place; i < hosts.size(); ++i) rest.add(row, hosts[i]);
  }
  return rest;
}

}  // namespace

void choose_primaries(const PlanInput& input, Layout& layout, Rng& rng) {
  choose_first_place(input, layout, rng);
  const size_t places = std::min<size_t>(std::reduce(input.bounds.begin(), input.bounds.end()), layout.width() - 1);
  for (size_t place = 1; place < places; ++place) {
    PlanInput later{.hosts = input.hosts, .present = Layout(layout.partitions(), input.present.width())};
    for (size_t row = 0; row < layout.partitions(); ++row) {
      const std::span<const HostIndex> filled = layout.row(row).first(std::min(place, layout.row(row).size()));
      for (const HostIndex host : input.present.row(row)) {
        if (std::ranges::count(filled, host) == 0 && layout.contains(row, host)) later.present.add(row, host);
      }
    }
    Layout rest = places_from(layout, place);
    choose_first_place(later, rest, rng);
    for (size_t row = 0; row < layout.partitions(); ++row)
      std::ranges::copy_backward(rest.row(row), layout.row(row).end());
  }
}

}  // namespace witan::placement::planner
